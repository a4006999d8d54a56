#!/usr/bin/env bash
# A step of action.yml: installs the release that matches the action's source. If there is no such
# release, it sets the output `build-key`, and later steps build from source.
set -euo pipefail
if [ "$RUNNER_OS" != Linux ]; then
    echo "::error::faultbench needs a Linux runner, not $RUNNER_OS."
    exit 1
fi
mkdir -p "$RUNNER_TEMP/faultbench/bin"
cd "$RUNNER_TEMP/faultbench"
echo "$PWD/bin" >>"$GITHUB_PATH"

version=$(grep -m1 '^version = ' "$GITHUB_ACTION_PATH/Cargo.toml" | cut -d'"' -f2)
tarball=faultbench-$version-$(uname -m)-linux.tar.gz
download() {
    curl --fail --silent --show-error --location --retry 3 --remote-name \
        "$GITHUB_SERVER_URL/$REPOSITORY/releases/download/v$version/$1"
}

# The tags v0.1 and v0.1.0 both match version 0.1.0. A branch or commit may differ from any release.
if [[ v$version. == "$REF".* ]] && download "$tarball" && download SHA256SUMS; then
    sha256sum --check --ignore-missing SHA256SUMS
    tar xzf "$tarball" --strip-components=1
else
    echo "::notice::No prebuilt faultbench for '$REF'. Using a build from source."
    cd "$GITHUB_ACTION_PATH"
    # The build links to the runner's C library, so the key covers the OS as well as the source.
    hash=$(find /etc/os-release Cargo.* build.rs src checkers workloads fixtures/stores \
        -xtype f -exec sha256sum {} + | sort | sha256sum)
    echo "build-key=faultbench-$(uname -m)-${hash:0:32}" >>"$GITHUB_OUTPUT"
fi
