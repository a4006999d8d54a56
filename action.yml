name: faultbench
description: Run a gate of fault-injection tests against a distributed store
branding:
  icon: zap
  color: orange

inputs:
  gate:
    description: Path of the gate file. Without `gate` or `merge`, the action only installs faultbench.
    default: ""
  shard:
    description: Run one shard, such as `2/4`. A later job with `merge` gives the verdict.
    default: ""
  merge:
    description: Set to `true` to download the results of all shards and give the verdict.
    default: "false"
  args:
    description: More options for `faultbench gate`, separated by whitespace.
    default: ""
  name:
    description: Prefix of the artifact names. Each gate in a workflow needs its own.
    default: faultbench

outputs:
  junit:
    description: Path of the JUnit XML report. Shards do not write one.
    value: ${{ steps.gate.outputs.junit }}

runs:
  using: composite
  steps:
    - name: Download faultbench
      id: download
      shell: bash
      run: '"$GITHUB_ACTION_PATH/ci/action/download.sh"'
      env:
        REPOSITORY: ${{ github.action_repository }}
        REF: ${{ github.action_ref }}

    - name: Restore an earlier build
      id: cache
      if: steps.download.outputs.build-key != ''
      uses: actions/cache/restore@v5
      with:
        path: ${{ runner.temp }}/faultbench/bin
        key: ${{ steps.download.outputs.build-key }}

    - name: Build faultbench
      id: build
      if: steps.download.outputs.build-key != '' && steps.cache.outputs.cache-hit != 'true'
      shell: bash
      # Leaving the workspace keeps the caller's rust-toolchain.toml from applying.
      run: |
        cd "$GITHUB_ACTION_PATH"
        cargo install --locked --force --features databases --path . --root "$RUNNER_TEMP/faultbench"

    # Saved before the gate runs, because a failed job does not save its caches.
    - name: Cache the build
      if: steps.build.outcome == 'success'
      uses: actions/cache/save@v5
      with:
        path: ${{ runner.temp }}/faultbench/bin
        key: ${{ steps.download.outputs.build-key }}

    # Ubuntu 24.04 restricts user namespaces. Self-hosted runners are left to their administrators.
    - name: Allow user namespaces
      if: runner.environment == 'github-hosted'
      shell: bash
      run: |
        sudo -n sysctl --ignore -w kernel.apparmor_restrict_unprivileged_userns=0 ||
          echo "::warning::Could not allow user namespaces, so some faults may be unavailable."

    - name: Download the shards
      if: inputs.merge == 'true'
      uses: actions/download-artifact@v7
      with:
        pattern: ${{ inputs.name }}-shard-*
        path: ${{ runner.temp }}/${{ inputs.name }}-shards
        merge-multiple: true

    - name: Run the gate
      id: gate
      if: inputs.gate != '' || inputs.shard != '' || inputs.merge == 'true'
      shell: bash
      run: '"$GITHUB_ACTION_PATH/ci/action/gate.sh"'
      env:
        INPUT_GATE: ${{ inputs.gate }}
        INPUT_SHARD: ${{ inputs.shard }}
        INPUT_MERGE: ${{ inputs.merge }}
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_NAME: ${{ inputs.name }}

    - name: Upload the shard or the unexpected results
      if: always() && steps.gate.outputs.artifact != ''
      uses: actions/upload-artifact@v6
      with:
        name: ${{ steps.gate.outputs.artifact }}
        path: ${{ runner.temp }}/${{ steps.gate.outputs.artifact }}.tar.gz
        overwrite: true
