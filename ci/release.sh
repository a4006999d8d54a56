#!/usr/bin/env bash
# Builds the release packages in dist/: a tarball, a .deb, a wheel and their checksums. All of them
# contain the same static binary and, on x86-64, the kernel for virtual time. Nothing is published.
#
#     ci/release.sh                        # needs Debian 12 or Ubuntu 22.04+, and python3-venv
#     ci/release.sh --image [BUILDAH_ARG]  # also builds ci/Containerfile, which needs buildah
#     KERNEL=no ci/release.sh              # leaves out the kernel; see kernel/build.sh for its tools
#     PROCESSOR=aarch64 ci/release.sh      # cross-compiles; ci/arm.sh installs the tools
#     PROFILE=dev ci/release.sh            # tests the packaging: unoptimized, with the tests' features
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
if [ "${1:---image}" != --image ]; then
    echo "usage: ci/release.sh [--image [BUILDAH_ARG...]]" >&2
    exit 2
fi

stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
dist=${DIST:-dist}
rm -rf "$dist"

processor=${PROCESSOR:-$(uname -m)}
case $processor in
x86_64) debian_architecture=amd64 ;;
aarch64) debian_architecture=arm64 ;;
*) echo "ci/release.sh builds for x86_64 or aarch64, not for $processor" >&2 && exit 2 ;;
esac
cross=() emulator=()
if [ "$processor" != "$(uname -m)" ]; then
    cross=(--target "$processor-unknown-linux-gnu")
    emulator=("qemu-$processor-static")
fi

if ! test -x target/maturin/bin/wheel; then
    python3 -m venv target/maturin
    target/maturin/bin/pip install --quiet --disable-pip-version-check 'maturin>=1.9,<2' wheel
fi

profile=(--profile dist)
if [ "${PROFILE:-}" = dev ]; then profile=(--profile dev --features default --strip); fi
# The static flag applies to the final crate only, so an existing build is just relinked.
target/maturin/bin/maturin build "${profile[@]}" "${cross[@]}" --locked --out "$dist" --auditwheel skip \
    --compatibility manylinux2014 -- -C target-feature=+crt-static
# A static binary needs no libc, so the wheel also suits musl systems such as Alpine.
target/maturin/bin/wheel tags --remove --platform-tag "+musllinux_1_1_$processor" "$dist"/*.whl
python3 -m zipfile --extract "$dist"/*.whl "$stage/wheel"
# A wheel's licence field describes all that it contains; see ci/copyright.
licence='(MIT OR Apache-2.0) AND LGPL-2.1-or-later'

if [ "${KERNEL:-yes}" = yes ] && [ "$processor" = x86_64 ]; then
    FAULTBENCH_KERNEL=target/faultbench-kernel kernel/build.sh --download
    cp target/faultbench-kernel "$stage"/wheel/*.data/scripts/
    # The kernel's licence requires our changes and a pointer to the rest of its source.
    mkdir -p "$stage/deb/usr/share/doc/faultbench/kernel"
    cp kernel/* target/faultbench-kernel.inputs "$stage/deb/usr/share/doc/faultbench/kernel"
    cp -r "$stage/deb/usr/share/doc/faultbench/kernel" "$stage"/wheel/*.dist-info/licenses/
    licence+=' AND GPL-2.0-only'
fi
sed -i "s/^License-Expression: .*/License-Expression: $licence/" "$stage"/wheel/*.dist-info/METADATA
grep -qF "License-Expression: $licence" "$stage"/wheel/*.dist-info/METADATA
chmod +x "$stage"/wheel/*.data/scripts/*
rm "$dist"/*.whl
target/maturin/bin/wheel pack --dest-dir "$dist" "$stage/wheel"

# Archives record the date of the commit instead of the time of the build. Setting this before the
# build would make Cargo recompile the allocator and everything that depends on it.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH

# The tarball and the .deb share one layout: bin/ and share/.
prefix=$stage/deb/usr
faultbench=("${emulator[@]}" "$prefix/bin/faultbench")
install -D --target-directory "$prefix/bin" "$stage"/wheel/*.data/scripts/*
version=$("${faultbench[@]}" --version | cut -d' ' -f2)
(
    mkdir -p "$prefix"/share/{bash-completion/completions,fish/vendor_completions.d}
    cd "$prefix/share"
    mkdir -p zsh/vendor-completions doc/faultbench
    "${faultbench[@]}" completions bash >bash-completion/completions/faultbench
    "${faultbench[@]}" completions fish >fish/vendor_completions.d/faultbench.fish
    "${faultbench[@]}" completions zsh >zsh/vendor-completions/_faultbench
    "${faultbench[@]}" man man/man1
    gzip -9n man/man1/*
)
cp README.md CHANGELOG.md LICENSE-* ci/copyright "$prefix/share/doc/faultbench"

name=faultbench-$version-$processor-linux
tar --create --gzip --file "$dist/$name.tar.gz" --directory "$stage/deb" \
    --sort=name --owner=0 --group=0 --mtime="@$SOURCE_DATE_EPOCH" --transform "s/^usr/$name/" usr

install -D --mode 644 --target-directory "$prefix/share/faultbench" ci/deb/apparmor-profile
install -D --target-directory "$stage/deb/DEBIAN" ci/deb/{postinst,prerm}
# cargo-deb would have to be compiled first, only to write this file.
cat >"$stage/deb/DEBIAN/control" <<END
Package: faultbench
Version: ${version/-/\~}
Architecture: $debian_architecture
Maintainer: The faultbench developers
Installed-Size: $(du -sk "$prefix" | cut -f1)
Section: devel
Priority: optional
Description: fault-injection test harness for distributed stores
 Starts a cluster on one machine, injects faults while clients use it, and
 checks the recorded history against a consistency model.
END
# Ubuntu compresses with zstd by default, which Debian 11 cannot unpack.
dpkg-deb --root-owner-group -Zgzip -z6 --build "$stage/deb" "$dist"

if [ "${1:-}" = --image ]; then
    buildah build "${@:2}" --build-arg "PACKAGE=$(echo "$dist"/*.deb)" \
        --file ci/Containerfile --tag "faultbench:$version" .
    buildah push --quiet "faultbench:$version" \
        "docker-archive:$dist/faultbench-$version-$processor-image.tar:faultbench:$version"
    gzip -n "$dist"/*-image.tar
fi

cd "$dist"
sha256sum faultbench* | tee SHA256SUMS
