# Example for GitHub Actions: four jobs each run a shard of a gate, and a fifth gives the verdict.
# Copy this file to .github/workflows/, and replace OWNER with the account that hosts faultbench.
# The action downloads a release. If there is none, it builds faultbench and caches the binary.
#
# A small gate needs only the first job, without `strategy` and `shard`.
name: consistency

on:
  pull_request:
  schedule:
    - cron: "0 3 * * *"

permissions:
  contents: read

jobs:
  runs:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v5
      # Build or install your target here.
      - uses: OWNER/faultbench@v0.1
        with:
          gate: gate.toml
          shard: ${{ matrix.shard }}/4

  verdict:
    runs-on: ubuntu-latest
    needs: runs
    if: always()
    steps:
      - uses: OWNER/faultbench@v0.1
        with:
          merge: true
