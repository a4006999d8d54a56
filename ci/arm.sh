#!/usr/bin/env bash
# Tests faultbench on 64-bit Arm, from an x86-64 machine. Cross-compiles the packages and the tests,
# and runs ci/arm/checks.sh on Debian's kernel in QEMU. Needs Debian 12, root, rustup and
# micromamba.
#
#     ci/arm.sh               # all steps
#     ci/arm.sh boot 'COMMAND'  # runs a shell command in the guest, with the last build
set -euo pipefail
cd "$(dirname "$0")/.."
source ci/steps.sh

work=$PWD/target/arm
triple=aarch64-unknown-linux-gnu
TIME_LIMIT=90m

install_tools() {
    install_packages cpio gcc-aarch64-linux-gnu kmod libc6-dev-arm64-cross mmdebstrap \
        python3-venv qemu-system-arm qemu-user-static
    rustup target add $triple
    # Only Go 1.24 and Linux 6.12 or later take random bytes from the vDSO.
    install_from_conda arm-go --no-deps go=1.26
}

# Unpacks Debian's packages, and leaves out what a virtual machine without devices does not need.
make_root() {
    if [ -e "$work/system.cpio" ]; then return; fi
    local root=$work/root
    rm -rf "$root"
    mkdir -p "$work"
    mmdebstrap --variant=extract --architectures=arm64 \
        --include=bash,busybox-static,coreutils,dash,etcd-server,findutils,grep,iproute2,kmod,libc-bin \
        --include=linux-image-6.12-arm64,mount,python3,redis-server,sed,tar,util-linux bookworm "$root"
    mv "$root"/boot/vmlinuz-* "$work/kernel"
    rm -rf "${root:?}"/{boot,usr/share/{doc,locale,man},usr/lib/linux-image-*,lib/modules/*/kernel/sound}
    find "$root"/lib/modules/*/kernel/drivers -type f ! -name 'tun.ko*' ! -name 'veth.ko*' -delete
    depmod --basedir "$root" "$(ls "$root/lib/modules")"
    (cd "$root" && find . | cpio --quiet --create --format=newc) >"$work/system.partial"
    mv "$work/system.partial" "$work/system.cpio"
    rm -rf "$root"
}

build() (
    export CARGO_TARGET_DIR=$work
    export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
    cargo test --locked --profile dist --target $triple --features databases --test host --test run --no-run \
        --message-format json-render-diagnostics >"$work/tests.json"
    PROCESSOR=aarch64 DIST=$work/packages ci/release.sh
    CGO_ENABLED=0 GOARCH=arm64 target/arm-go/bin/go build -o "$work/go-time-reporter" tests/host/clock/reporter.go
)

# The tests know the paths of the program and of the fixtures, so the guest has them at the same place.
boot() {
    local own=$work/own suite
    rm -rf "$own"
    mkdir -p "$own$work/$triple"/{dist,tmp}
    dpkg-deb --extract "$work"/packages/*.deb "$own"
    ln "$own/usr/bin/faultbench" "$own$work/$triple/dist/"
    cp "$work/go-time-reporter" "$own/usr/bin/"
    for suite in host run; do
        cp "$(grep -o "$work/$triple/dist/deps/$suite-[0-9a-f]*" "$work/tests.json" | tail -1)" \
            "$own/usr/bin/test-$suite"
    done
    git ls-files ci fixtures | cpio --quiet --pass-through --make-directories "$own$PWD"
    cp ci/arm/init "$own/"
    printf 'cd %q\n%s\n' "$PWD" "${1:-ci/arm/checks.sh}" >"$own/command"
    (cat "$work/system.cpio" && cd "$own" && find . | cpio --quiet --create --format=newc) >"$work/initrd"
    # The guest's clock counts instructions, 8 ns for each, so no result depends on the host's speed.
    # Performance counters and page table isolation would make each system call ten times as slow.
    timeout --foreground $TIME_LIMIT qemu-system-aarch64 -machine virt -cpu neoverse-n1,pmu=off -m 6G \
        -icount shift=3,sleep=off -nic none -nographic -no-reboot -kernel "$work/kernel" -initrd "$work/initrd" \
        -append 'quiet panic=-1 nokaslr mitigations=off' </dev/null | tee "$work/console.log"
    grep -q '^the command exited with 0' "$work/console.log"
}

if [ $# -gt 0 ]; then
    "$@"
else
    install_tools
    make_root
    build
    boot ci/arm/checks.sh
fi
