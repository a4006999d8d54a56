name: faultbench
description: Run a gate or a campaign of fault-injection tests against a distributed store
branding:
  icon: zap
  color: orange

inputs:
  gate:
    description: Path of the gate file. Without `gate`, `campaign` or `merge`, the action only installs faultbench.
    default: ""
  campaign:
    description: The target of a campaign, in place of `gate`. Each goes on from the last. Set it in the job with `merge` too.
    default: ""
  shard:
    description: Run one shard, such as `2/4`. A later job with `merge` gives the verdict.
    default: ""
  merge:
    description: Set to `true` to download the results of all shards and give the verdict.
    default: "false"
  args:
    description: More options for `faultbench gate` or `faultbench campaign`, separated by whitespace.
    default: ""
  name:
    description: Prefix of the artifact names. Each gate or campaign in a workflow needs its own.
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

    # All shards must start from one saved state, also those of a later attempt.
    - name: Restore the saved state that this run has started from
      id: start
      if: inputs.campaign != ''
      uses: actions/cache/restore@v5
      with:
        path: ${{ runner.temp }}/${{ inputs.name }}-memory
        key: ${{ inputs.name }}-start-${{ github.run_id }}-of-memory

    - name: Restore what earlier campaigns have tried and found
      if: inputs.campaign != '' && steps.start.outputs.cache-hit != 'true'
      uses: actions/cache/restore@v5
      with:
        path: ${{ runner.temp }}/${{ inputs.name }}-memory
        key: ${{ inputs.name }}-memory-${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: ${{ inputs.name }}-memory-

    - name: Create the saved state
      if: inputs.campaign != ''
      shell: bash
      run: mkdir -p "$RUNNER_TEMP/$INPUT_NAME-memory"
      env:
        INPUT_NAME: ${{ inputs.name }}

    - name: Keep the saved state that this run starts from
      if: inputs.campaign != '' && inputs.shard != '' && steps.start.outputs.cache-hit != 'true'
      uses: actions/cache/save@v5
      with:
        path: ${{ runner.temp }}/${{ inputs.name }}-memory
        key: ${{ inputs.name }}-start-${{ github.run_id }}-of-memory

    - name: Run the gate or the campaign
      id: gate
      if: inputs.gate != '' || inputs.campaign != '' || inputs.shard != '' || inputs.merge == 'true'
      shell: bash
      run: '"$GITHUB_ACTION_PATH/ci/action/gate.sh"'
      env:
        INPUT_GATE: ${{ inputs.gate }}
        INPUT_CAMPAIGN: ${{ inputs.campaign }}
        INPUT_SHARD: ${{ inputs.shard }}
        INPUT_MERGE: ${{ inputs.merge }}
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_NAME: ${{ inputs.name }}

    - name: Keep what this campaign has tried and found
      if: always() && inputs.campaign != '' && inputs.shard == ''
      uses: actions/cache/save@v5
      with:
        path: ${{ runner.temp }}/${{ inputs.name }}-memory
        key: ${{ inputs.name }}-memory-${{ github.run_id }}-${{ github.run_attempt }}

    - name: Upload the shard or the unexpected results
      if: always() && steps.gate.outputs.artifact != ''
      uses: actions/upload-artifact@v6
      with:
        name: ${{ steps.gate.outputs.artifact }}
        path: ${{ runner.temp }}/${{ steps.gate.outputs.artifact }}.tar.gz
        overwrite: true
