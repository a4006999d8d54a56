#!/usr/bin/env bash
# Installs the packages in dist/ into clean root file systems without Rust, and times each from
# installation to the first verdict, as root and as a plain user. Must be run as root.
#
#     ci/test-packages.sh busybox bookworm bullseye
#
# `busybox` is a root without any C library and needs busybox-static. Any other name is a Debian
# release and needs debootstrap. Roots are cached in target/roots. RUN_ARGS adds options to the runs.
set -euo pipefail
cd "$(dirname "$0")/.."
: "${1:?usage: ci/test-packages.sh ROOT...}"
job="faultbench run --workload bank --nemesis partition ${RUN_ARGS:-}"

create_root() {
    local new=$root.partial
    rm -rf "$new"
    mkdir -p "$new"
    if [ "$system" = busybox ]; then
        mkdir -p "$new"/{bin,dev,etc,mnt,proc,sys,tmp}
        chmod 1777 "$new/tmp"
        cp /bin/busybox "$new/bin"
        chroot "$new" /bin/busybox --install -s /bin
        echo 'root:x:0:0::/tmp:/bin/sh' >"$new/etc/passwd"
    else
        unshare --mount debootstrap --variant=minbase --include=python3-pip,python3-venv \
            "$system" "$new"
    fi
    echo 'user:*:1000:1000::/tmp:/bin/sh' >>"$new/etc/passwd"
    mv "$new" "$root"
}

# Runs script $4 as root, then script $3 as user $2, in a throwaway copy of root $1 with the packages
# in /mnt. Call it in a new mount namespace. It uses pivot_root because the kernel does not create
# user namespaces in a chroot.
enter() {
    local copy=$1.copy
    mkdir -p "$copy"
    mount -t tmpfs -o mode=755 tmpfs "$copy"
    cp -a "$1/." "$copy"
    cp dist/*{-linux.tar.gz,.deb,.whl} "$copy/mnt"
    cd "$copy"
    for dir in dev proc sys; do mount --rbind "/$dir" $dir; done
    mkdir old
    pivot_root . old
    /bin/umount -l /old
    exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin sh -ec "${4:-:}; su $2 -c \"\$0\"" \
        "set -e; cd /tmp; $3"
}
export -f enter

# Usage: try PACKAGE INSTALL_AS_USER [INSTALL_AS_ROOT]
try() {
    for user in root user; do
        SECONDS=0
        if ! unshare --mount bash -ec 'enter "$@"' - "$root" $user "$2; $job" "${3:-}" \
            >"$root.log" 2>&1; then
            cat "$root.log"
            echo "FAILED: $system, $1, as $user" >&2
            exit 1
        fi
        echo "$system, $1, as $user: valid after $SECONDS s"
    done
}

# The .deb turns on its profile in a root with AppArmor 4, and takes it away again.
try_profile() {
    local new
    new=$(mktemp -d)
    dpkg-deb --raw-extract dist/*.deb "$new"
    install -D /dev/null "$new/etc/apparmor.d/abi/4.0"
    DPKG_ROOT=$new "$new/DEBIAN/postinst" configure
    grep -q userns, "$new/etc/apparmor.d/faultbench"
    DPKG_ROOT=$new "$new/DEBIAN/prerm" remove
    test ! -L "$new/etc/apparmor.d/faultbench"
    rm -r "$new"
}

(cd dist && sha256sum --check --quiet SHA256SUMS)
try_profile
for system; do
    root=$PWD/target/roots/$system
    test -d "$root" || create_root
    try tarball "tar xzf /mnt/*.tar.gz --strip-components=1; PATH=/tmp/bin:\$PATH"
    if [ "$system" != busybox ]; then
        try deb "test -s /usr/share/man/man1/faultbench-run.1.gz" "dpkg --install /mnt/*.deb"
        try wheel "python3 -m venv venv; . venv/bin/activate; pip install --no-index /mnt/*.whl"
    fi
done
