#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0
# Builds the kernel for `faultbench run --virtual`.
#
#   build.sh             use the newest source package in /usr/src
#   build.sh SOURCE      use this Linux tarball or tree, which is left unchanged
#   build.sh --download  download Debian's source package
#
# The download uses the mirror in $DEBIAN_MIRROR, or else the Debian mirror that apt uses.
# The kernel is written to $FAULTBENCH_KERNEL, or else to ~/.cache/faultbench/faultbench-kernel.
# A kernel that was built from the same inputs is kept.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
output=$(realpath -m "${FAULTBENCH_KERNEL:-${XDG_CACHE_HOME:-$HOME/.cache}/faultbench/faultbench-kernel}")
oldest=6.16
tested=7.2
index=dists/trixie-backports/main/binary-all/Packages.xz

fail() { echo "$0: $*" >&2 && exit 1; }
warn() { echo "$0: warning: $*" >&2; }

# Prints the address of the Debian archive in apt's sources, if there is one.
mirror_of_apt() {
    local uri
    # shellcheck disable=SC2016 # apt expands this variable.
    uri=$(apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' 2>/dev/null | sed -n 1p)
    uri=${uri%/}
    # Cloud images keep their mirrors in a file.
    if [[ $uri == mirror+file:* ]]; then uri=$(awk '/^http/ { print $1; exit }' "${uri#*:}"); fi
    # apt can use plain HTTP because it checks signatures. This script does not, so it prefers HTTPS.
    if [[ $uri == http:* ]] && curl -fsI --max-time 20 "https:${uri#http:}/$index" >/dev/null; then
        uri=https:${uri#http:}
    fi
    echo "$uri"
}

case ${1:-} in
--download) ;;
-*) sed -n '3,11s/^# \?//p' "$0" && exit ;;
esac
[ "$(uname -m)" = x86_64 ] || fail "virtual time needs an x86-64 machine"
for tool in gcc make flex bison bc xz; do
    command -v $tool >/dev/null || fail "$tool is missing; run one of these commands:
  apt-get install build-essential flex bison bc xz-utils curl
  dnf install gcc glibc-static make flex bison bc xz curl diffutils"
done

source=${1:-$(find /usr/src -maxdepth 1 -name 'linux-source-*.tar.*' | sort -V | tail -1)}
if [ "$source" = --download ]; then
    mirror=${DEBIAN_MIRROR:-$(mirror_of_apt)}
    [ -n "$mirror" ] || fail "apt knows no Debian mirror; on Debian, run apt-get update first;" \
        "elsewhere, set DEBIAN_MIRROR to the address of a mirror, such as https://HOST/debian"
    mirror=${mirror%/}
    [[ $mirror != http:* ]] || warn "$mirror uses plain HTTP, so the download is not authenticated"
    packages=$(curl -fsS --retry 3 "$mirror/$index" | xz -d |
        awk '/^Filename:/ { file = $2 } /^SHA256:/ && file ~ /linux-source-/ { print file, $2 }' | sort -V)
    [ -n "$packages" ] || fail "$mirror/$index lists no Linux source"
    read -r origin checksum < <({ grep -F "source-${tested}_" <<<"$packages" || echo "$packages"; } | tail -1)
    origin=$mirror/$origin
elif [ -f "$source" ]; then
    origin=$(basename "$source")
    checksum=$(sha256sum <"$source")
elif [ -d "$source/arch/um" ]; then
    origin=$(basename "$source")
    checksum=$(find "$source/" -type f -printf '%P %s %T@\n' | sort | sha256sum)
else
    fail "no Linux source found in ${1:-/usr/src}; install the package linux-source ($oldest or later), or use --download"
fi
inputs="source: $origin ${checksum%% *}
changes: $(cat "$here"/{*.sh,*.[ch],config} | sha256sum | cut -d' ' -f1)
compiler: $(gcc --version | sed -n 1p)"
if [ -x "$output" ] && [ "$inputs" = "$(cat "$output.inputs" 2>/dev/null)" ]; then
    echo "$output is up to date"
    exit
fi

# The tree needs more than a gigabyte, and /tmp may be in memory.
mkdir -p "$(dirname "$output")"
tree=$(mktemp -d "$output.XXXXXX")
trap 'rm -rf "$tree"' EXIT
unused=(--exclude=asic_reg --exclude=dts --exclude=.git)
unpack() { tar -x -C "$tree" --strip-components=1 --no-same-owner "${unused[@]}" "$@"; }
echo "unpacking $origin"
if [ "$source" = --download ]; then
    curl -fsS --retry 3 -o "$tree/source.deb" "$origin"
    sha256sum --check --quiet <<<"$checksum $tree/source.deb"
    (cd "$tree" && ar x source.deb)
    tar -xOf "$tree"/data.tar* --wildcards '*/linux-source-*.tar.xz' | unpack --xz
elif [ -f "$source" ]; then
    unpack -f "$source"
else
    tar -c -C "$source" "${unused[@]}" . | unpack
fi

cd "$tree"
# Fixed names and dates make the build reproducible.
export ARCH=um KBUILD_BUILD_USER=faultbench KBUILD_BUILD_HOST=faultbench KBUILD_BUILD_VERSION=1
export KBUILD_BUILD_TIMESTAMP=2026-01-01
version=$(make -s kernelversion)
printf '%s\n' $oldest "$version" | sort -VC ||
    fail "$origin is Linux $version, but virtual time needs $oldest or later; use --download"
[[ $version == "$tested".* ]] ||
    warn "this is Linux $version, but virtual time was tested only with Linux $tested"
echo "building Linux $version, which takes a few minutes"
"$here/apply.sh"
make -s KCONFIG_ALLCONFIG="$here/config" allnoconfig
make -s -j"$(nproc)" linux
install -s linux "$output"
echo "$inputs" >"$output.inputs"
echo "built $output"
