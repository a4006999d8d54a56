# Runs the statistical and slow checks.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # The script installs Debian's packages, and the tests create namespaces.
    container:
      image: rust:1.95-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Allow plain users to create namespaces
        run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: ci/nightly.sh
      - name: Keep the unexpected runs
        if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: store
          path: store
