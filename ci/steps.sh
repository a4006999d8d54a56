# shellcheck shell=bash
# What .ci/run and ci/nightly.sh share. Source this file from the root of the repository.

export CARGO_TERM_COLOR=never
export FAULTBENCH_KERNEL=$PWD/target/faultbench-kernel
mkdir -p target

# The Debian packages that kernel/build.sh needs, and those that `cargo test --workspace` uses.
install_build_tools() { install_packages bc bison build-essential ca-certificates curl flex xz-utils; }
install_test_tools() {
    install_packages busybox-static chromium etcd-client etcd-server iproute2 iptables nftables \
        openssh-client openssh-server python3 redis-sentinel redis-server systemd uidmap util-linux "$@"
}

minutes() { printf '%d min %02d s' $(($1 / 60)) $(($1 % 60)); }

# Ends a step, says how long it took, and begins the next.
step() {
    if [ -n "${step_name:-}" ]; then echo "-- $step_name took $(minutes $((SECONDS - step_began)))"; fi
    step_name=$* step_began=$SECONDS
    printf '\n== %s (after %s)\n' "$*" "$(minutes $SECONDS)"
}

is_root() { [ "$(id -u)" -eq 0 ]; }

as_root() { if is_root; then "$@"; else sudo "$@"; fi; }

# Installs those of the packages that are missing, without starting their daemons.
install_packages() {
    local package missing=() policy=/usr/sbin/policy-rc.d added=no code=0
    for package; do
        [[ $(dpkg --status "$package" 2>/dev/null) == *'Status: install ok installed'* ]] ||
            missing+=("$package")
    done
    if [ ${#missing[@]} -eq 0 ]; then return; fi
    update_package_lists
    if [ ! -e $policy ]; then
        printf '#!/bin/sh\nexit 101\n' | as_root install /dev/stdin $policy
        added=yes
    fi
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install --yes --quiet --no-install-recommends \
        -o Acquire::Retries=3 -o DPkg::Lock::Timeout=300 "${missing[@]}" || code=$?
    if [ $added = yes ]; then as_root rm $policy; fi
    return $code
}

update_package_lists() {
    if [ -z "${updated:-}" ]; then as_root apt-get update --quiet -o Acquire::Retries=3; fi
    updated=yes
}

# Installs the Python packages that tests use, and lets any Python find them. Needs python3-venv.
use_python_packages() {
    test -x target/sdk/bin/pip || /usr/bin/python3 -m venv target/sdk
    export PYTHONPATH=$PWD/target/sdk/packages
    target/sdk/bin/pip install --quiet --disable-pip-version-check --upgrade --target "$PYTHONPATH" \
        antithesis==0.4.0 grpcio-reflection==1.86.1 grpcio-tools==1.86.1
}

# Installs packages from conda-forge into target/$1. Fails if micromamba is missing.
install_from_conda() {
    command -v micromamba >/dev/null || { echo "micromamba is needed to install $1" >&2 && return 1; }
    test -d "target/$1/bin" ||
        micromamba create --yes --quiet --prefix "$PWD/target/$1" -c conda-forge "${@:2}"
}

# Starts a function in the background. `finish` waits for it, prints its output and returns its status.
declare -A background=()
start() {
    # Job control gives the function its own process group, which `stop_background` can end.
    set -m
    "$1" </dev/null >"target/$1.log" 2>&1 &
    set +m
    background[$1]=$!
}
finish() {
    local code=0
    wait "${background[$1]}" || code=$?
    unset "background[$1]"
    cat "target/$1.log"
    return $code
}
stop_background() {
    local group
    for group in "${background[@]}"; do kill -- "-$group" 2>/dev/null || true; done
}
trap stop_background EXIT

# Installs the packages in dist/ below target/, and puts their static binary first in PATH.
use_packages() {
    python3 -m venv --clear target/wheel
    target/wheel/bin/pip install --quiet --disable-pip-version-check --no-index dist/*.whl
    rm -rf target/deb
    dpkg-deb --extract dist/*.deb target/deb
    cmp target/deb/usr/bin/faultbench target/wheel/bin/faultbench
    PATH=$PWD/target/deb/usr/bin:$PATH
}
