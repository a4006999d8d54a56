# Builds, tests, attests and uploads the packages when a tag such as v0.1.0 is pushed.
name: release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - name: Check that the tag matches Cargo.toml
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - name: Install tools
        run: |
          sudo apt-get update
          sudo apt-get install -y buildah busybox-static debian-archive-keyring debootstrap \
            python3-venv python3-yaml bc bison flex
      - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Find the mirror for the kernel's source
        run: |
          mirror=$(docker run --rm debian:12 awk '/^URIs:/ { print $2; exit }' /etc/apt/sources.list.d/debian.sources)
          echo "DEBIAN_MIRROR=${mirror/http:/https:}" >>"$GITHUB_ENV"
      - run: cargo package --workspace --locked
      - run: ci/release.sh --image
      - name: Add the kernel's source, as its licence requires
        if: runner.arch == 'X64'
        run: |
          read -r _ url _ <target/faultbench-kernel.inputs
          curl -fsS --output-dir dist --remote-name "$url"
      - run: ci/action/test.py --build
      - run: sudo ci/test-packages.sh busybox bookworm
      - uses: actions/upload-artifact@v6
        with:
          name: dist-${{ runner.arch }}
          path: |
            dist
            !dist/SHA256SUMS

  publish:
    needs: build
    runs-on: ubuntu-latest
    permissions:
      attestations: write
      contents: write
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          pattern: dist-*
          merge-multiple: true
          path: dist
      - run: sha256sum faultbench* >SHA256SUMS
        working-directory: dist
      - uses: actions/attest-build-provenance@v3
        with:
          subject-path: dist/faultbench*
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md." dist/*
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Move the tag that workflows refer to, such as v0.1
        run: git push --force origin "HEAD:refs/tags/${GITHUB_REF_NAME%.*}"
