# shellcheck shell=bash
# What ci/nightly.sh and ci/benchmarks.sh share. Source this file from the root of the repository.

source ci/steps.sh

released=target/released

# Lets a check use the optimized static binary that users get.
use_release() {
    if [ ! -e "$released" ]; then
        install_packages python3-venv
        ci/release.sh
        touch "$released"
    fi
    use_packages
}

# Calls `check_NAME` for each name after the first argument, which lists the names that exist.
# Exits with 1 if a check has failed.
run_checks() {
    local known=$1 check began code result results=() code_of_all=0
    shift
    for check; do
        if [[ " $known " != *" $check "* ]]; then
            echo "usage: $0 [NAME...], where NAME is one of: $known" >&2
            exit 2
        fi
    done

    step "tools"
    rustup component add clippy 2>/dev/null || true
    update_package_lists
    install_build_tools
    rm -f $released

    for check; do
        step "$check"
        began=$SECONDS
        # Inside an `if` or before `||`, bash would ignore `set -e` in the whole check.
        set +e
        (
            set -e
            "check_$check"
        )
        code=$?
        set -e
        result=passed
        if [ $code -ne 0 ]; then result=FAILED code_of_all=1; fi
        results+=("$(printf '%-14s %s  %s' "$check" $result "$(minutes $((SECONDS - began)))")")
    done

    step "done"
    printf '%s\n' "${results[@]}"
    exit $code_of_all
}
