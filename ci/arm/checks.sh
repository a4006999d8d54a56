#!/bin/bash
# What ci/arm.sh runs in the guest.
set -euo pipefail
test "$(uname -m)" = aarch64
faultbench --version
faultbench doctor

# Usage: expect EXIT_CODE TEXT COMMAND...
expect() {
    local code=0
    "${@:3}" 2>&1 | tee /tmp/output || code=$?
    test $code -eq "$1"
    grep -q "$2" /tmp/output
}

# Some of the tests below are nightly ones.
export FAULTBENCH_FULL_MATRIX=1

# Usage: passes SUITE TEST... A test that is skipped does not pass.
passes() {
    local name
    for name in "${@:2}"; do
        expect 0 ' 1 passed; 0 failed; 0 ignored' "test-$1" --include-ignored --exact "$name"
    done
}

expect 0 '^valid' faultbench run --workload bank --nemesis partition --seed 1

clocks=(faultbench run quorum --nodes 3 --workload last-write --nemesis clock:jump=30s --rate 50
    --fault-duration 2s --fault-gap 1s --time-limit 20s --seed 1)
expect 0 '^valid' "${clocks[@]}"
expect 1 nonlinearizable "${clocks[@]}" --bug newest-by-wall-clock

expect 254 x86-64 faultbench run --virtual

passes host clock::{is_changed_live{,_without_root},survives_exec{,_without_root}} \
    clock::{covers_time_system_calls_and_deadlines,tolerates_pauses_and_kills} \
    clock::works_with_{etcd,python,redis,static_go}
expect 0 ' [1-9][0-9]* passed; 0 failed; 0 ignored' test-host --include-ignored disk::

passes run faults::power_cut_loses_only_unsynced_data \
    assertions::the_rust_sdk_gets_seeded_numbers_on_the_host_and_in_a_container \
    containers::{an_entrypoint_serves_a_plain_user,power_finds_a_missing_sync_in_a_volume}
