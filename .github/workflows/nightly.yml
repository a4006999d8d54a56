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
    strategy:
      fail-fast: false
      matrix:
        checks:
          - builds properties laws fuzz
          - tests s3
          - packages disk file_systems selftest kubernetes slurm
          - databases key_value probes
          - engine containers
          - arm
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The script installs Debian's packages, and the tests create namespaces.
    container:
      image: rust:1.100-bookworm
      # The Kubernetes cluster keeps its images in /tmp, which must not be an overlay.
      options: --privileged --init --cgroupns host --volume /var/lib/docker --volume /tmp
    env:
      # The usual socket leads to the runner's engine, which cannot see this container's files. Only
      # the scripts set DOCKER_HOST, since the runner's own `docker exec` gets these variables too.
      OWN_ENGINE: unix:///run/own-docker.sock
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Allow plain users to create namespaces
        run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - uses: mamba-org/setup-micromamba@v2
      - name: Start a Docker engine
        if: matrix.checks == 'engine containers'
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends docker.io
          export DOCKER_HOST=$OWN_ENGINE
          setsid dockerd --host "$DOCKER_HOST" >/tmp/dockerd.log 2>&1 &
          timeout 60 sh -c 'until docker info; do sleep 1; done'
      - run: DOCKER_HOST=$OWN_ENGINE ci/nightly.sh ${{ matrix.checks }}
      # An artifact cannot have names with characters such as a colon.
      - name: Pack the unexpected runs
        if: failure()
        run: mkdir -p store && tar -czf store.tar.gz --exclude .secrets store
      - name: Keep the unexpected runs
        if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: store-${{ strategy.job-index }}
          path: store.tar.gz
