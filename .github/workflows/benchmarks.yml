# Runs the benchmarks of campaigns. Start this workflow before you tag a release.
name: benchmarks

on:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  benchmarks:
    strategy:
      fail-fast: false
      matrix:
        benchmark: [mutants, regressions, campaigns, zoo]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The script installs Debian's packages, and the runs create namespaces.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns host --volume /tmp
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Allow plain users to create namespaces
        run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - uses: mamba-org/setup-micromamba@v2
      - run: ci/benchmarks.sh ${{ matrix.benchmark }}
      # An artifact cannot have names with characters such as a colon.
      - name: Pack the unexpected runs
        if: failure()
        run: mkdir -p store && tar -czf store.tar.gz --exclude .secrets store
      - name: Keep the unexpected runs
        if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: store-${{ matrix.benchmark }}
          path: store.tar.gz
