#!/usr/bin/env bash
# The benchmarks of campaigns, which take hours and run before a release. benches/README.md has their
# methods and thresholds. Needs Rust, Debian 12, root and micromamba, and installs the other tools.
# A failed benchmark does not stop the later ones.
#
#     ci/benchmarks.sh                        # all benchmarks
#     ci/benchmarks.sh mutants regressions    # only these
# shellcheck disable=SC2317  # The benchmarks are called by name.
set -euo pipefail
cd "$(dirname "$0")/.."
source ci/checks.sh

benchmarks=(mutants regressions campaigns zoo)

# Campaigns find the known bugs of released servers, and accuse no fixed version.
check_zoo() {
    use_release
    ci/zoo.py --counted --until-found --retry
}

# Campaigns find most planted bugs without their conditions, and accuse no correct store.
check_campaigns() {
    use_release
    for store in raft primary-replica causal quorum cached; do
        faultbench campaign "$store" --time-limit 5m --quiet --store store/campaigns
    done
    ci/planted.py
}

# Campaigns do not accuse the store of the benchmark. Prints which of its open mutants they find.
check_mutants() {
    use_release
    /usr/bin/python3 benches/mutants/run.py faultbench original
    /usr/bin/python3 benches/mutants/run.py faultbench open
}

# At least 18 of 20 bugs become regression cases that are red with the bug and green without it.
check_regressions() {
    use_release
    /usr/bin/python3 benches/mutants/regressions.py faultbench
}

if [ $# -eq 0 ]; then set -- "${benchmarks[@]}"; fi
run_checks "${benchmarks[*]}" "$@"
