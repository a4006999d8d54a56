#!/usr/bin/env bash
# The checks that are too slow for every change, or that depend on chance. Needs Rust, Debian 12,
# root, micromamba and a Docker engine, and installs the other tools. A check fails if it lacks a tool.
# A failed check does not stop the later ones. ci/benchmarks.sh has what runs only before a release.
#
#     ci/nightly.sh                    # all checks
#     ci/nightly.sh selftest slurm     # only these
# shellcheck disable=SC2317  # The checks are called by name.
set -euo pipefail
cd "$(dirname "$0")/.."
source ci/checks.sh

checks=(builds properties laws fuzz tests s3 packages disk file_systems selftest databases key_value probes engine containers arm kubernetes slurm)

check_builds() {
    echo "the build without default features, which has no Linux-only code"
    cargo clippy --locked --no-default-features -- -D warnings

    echo "the default build on systems other than Linux"
    portable=$(mktemp -d)
    git ls-files | tar -cf - -T - | tar -xf - -C "$portable"
    grep -rl '= "linux"' "$portable"/{src,build.rs} | xargs sed -i 's/= "linux"/= "none"/'
    cargo check --manifest-path "$portable/Cargo.toml" --target-dir target/portable --features databases
    rm -rf "$portable"

    echo "the fuzz targets"
    cargo check --locked --manifest-path fuzz/Cargo.toml --target-dir target
}

# New cases for every property test, and more of them.
check_properties() {
    export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-$SRANDOM} PROPTEST_CASES=${PROPTEST_CASES:-4000}
    echo "PROPTEST_RNG_SEED=$PROPTEST_RNG_SEED PROPTEST_CASES=$PROPTEST_CASES"
    # Unoptimized, the checkers' oracles take most of an hour. This keeps their debug assertions.
    tests=(cargo test --workspace --locked --features databases --no-fail-fast
        --config profile.dev.package.faultbench-checkers.opt-level=1)
    # So many cases of the laws would take hours in this build; `laws` runs them in an optimized one.
    FAULTBENCH_PLANTED_SEEDS=60 "${tests[@]}" --lib -- --include-ignored --skip keep_the_laws
    FAULTBENCH_LAYOUTS=$PROPTEST_CASES "${tests[@]}" --test check layouts -- --include-ignored
}

# Each case of the campaigns has two nights.
check_laws() {
    export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-$SRANDOM}
    echo "PROPTEST_RNG_SEED=$PROPTEST_RNG_SEED"
    FAULTBENCH_MODEL_CASES=5000 cargo test --locked --release --lib keep_the_laws -- --skip workloads_share
    # Each of these cases draws a whole campaign's plans from a grammar, which takes seconds.
    FAULTBENCH_MODEL_CASES=60 cargo test --locked --release --lib workloads_share_the_time
    FAULTBENCH_MODEL_CASES=100 cargo test --locked --release --lib a_rare_bug -- --ignored --nocapture
}

check_fuzz() {
    fuzz/run.sh
}

# The end-to-end tests, including those of TLS, SQL and ZooKeeper, which .ci/run skips.
check_tests() {
    install_test_tools haproxy mariadb-server nats-server openssl postgresql python3-psycopg2 \
        python3-redis python3-venv zookeeper
    use_python_packages
    kernel/build.sh --download
    export FAULTBENCH_FULL_MATRIX=1 FAULTBENCH_EDITS=100
    # Another Python on PATH would lack Debian's packages.
    /usr/bin/python3 -m venv --clear --without-pip --system-site-packages target/debian-python
    # A nightly test keeps a core busy, and the manual's campaigns must find their bugs in time.
    PATH=$PWD/target/debian-python/bin:$PATH FAULTBENCH_KILLS=10 \
        cargo test --workspace --locked --features databases --test run -- --include-ignored \
        --test-threads "$(nproc)" | tee target/tests.log
    grep -q '^test manual::grpc_campaigns .* ok' target/tests.log
    grep -q '^test manual::web_stack .* ok' target/tests.log
}

# The manual's campaign on a store that keeps its data in S3.
check_s3() {
    install_from_conda minio minio-server
    install_packages python3-venv
    # The tests run Python outside its virtual environment, so they find packages by PYTHONPATH.
    python3 -m venv --clear target/lance
    target/lance/bin/pip install --quiet --disable-pip-version-check --target target/lance/packages pylance==8.0.0
    PYTHONPATH=$PWD/target/lance/packages PATH=$PWD/target/minio/bin:$PATH \
        cargo test --workspace --locked --features databases --test run -- --include-ignored a_store_on_s3 |
        tee target/s3.log
    grep -q ' 0 ignored' target/s3.log
}

check_packages() {
    install_packages busybox-static python3-yaml
    use_release
    ci/test-packages.sh busybox
    ci/action/test.py
}

# The virtual disk passes the file system tests of others, and more of its own random ones.
check_disk() {
    install_packages libacl1-dev
    cargo install --debug --root target/suites pjdfstest@0.2.2 fsx@0.3.2
    use_release
    PATH=$PWD/target/suites/bin:$PATH ci/disk.sh
    PROPTEST_CASES=1000 cargo test --workspace --locked --features databases --test host disk::
}

# Real ext4 and XFS leave nothing that the virtual disk could not, in 1,800 power cuts of each.
check_file_systems() {
    install_packages e2fsprogs xfsprogs
    FAULTBENCH_REAL_PROGRAMS=150 cargo test --workspace --locked --features databases \
        --lib host::disk::tests -- --ignored --nocapture
}

# Runs a gate as two parallel shards, because one run leaves half of the machine idle.
in_halves() {
    local name=$1 half halves=()
    shift
    for half in 1 2; do
        faultbench "$@" --shard "$half/2" --unjudged --store "store/$name-$half" &
        halves+=($!)
    done
    for half in "${halves[@]}"; do wait "$half"; done
}

# Every planted bug is caught on real processes, and every correct store passes.
check_selftest() {
    use_release
    in_halves selftest selftest
    faultbench gate merge store/selftest-{1,2} --json >target/selftest.json || test $? -eq 4
    ci/retry.py target/selftest.json
}

check_databases() {
    install_packages etcd-server galera-4 mariadb-server postgresql python3 rabbitmq-server \
        redis-sentinel redis-server rsync tarantool zookeeper
    use_release
    in_halves databases gate ci/databases.toml
    faultbench gate merge store/databases-{1,2} --junit target/databases.xml
}

check_key_value() {
    install_packages etcd-server redis-server
    use_release
    faultbench gate ci/key-value.toml --jobs 4
}

# Every built-in database works in its newest version, and below a path that needs quoting.
check_probes() {
    use_release
    ci/newest.sh --store "store/José's \"newest\" #1, \$a:b"
}

needs_docker() { docker info >/dev/null || { echo "this check needs a running Docker engine" >&2 && false; }; }

# Existing hosts that are containers of a Docker engine.
check_engine() {
    needs_docker
    install_test_tools etcd-server nftables redis-server
    use_release
    ci/engine.sh
}

# Containers see the same as under Docker Compose, and are ready no later. Root in a container
# with Docker's defaults runs the servers that refuse root.
check_containers() {
    needs_docker
    install_from_conda compose docker-compose
    install_packages busybox-static mariadb-server postgresql redis-server
    use_release
    ci/containers.py --compose target/compose/bin/docker-compose
    ci/in-docker.sh
}

# The packages for 64-bit Arm work in an emulator.
check_arm() {
    ci/arm.sh
}

# Gates and campaigns on a real Kubernetes give the same results as local ones.
check_kubernetes() {
    install_packages busybox-static containerd containernetworking-plugins etcd-server iproute2 openssl \
        python3 runc
    install_from_conda kubernetes kubernetes-server=1.34 kubernetes-client=1.34
    use_release
    PATH=$PATH:$PWD/target/kubernetes/bin ci/kubernetes/cluster.sh ci/kubernetes/check.py
}

# A gate on Slurm gives the same result as a local one, even if a node is killed.
check_slurm() {
    install_packages munge slurm-wlm
    use_release
    gate=(faultbench gate fixtures/gates/short.toml --quiet)
    "${gate[@]}" >target/here.txt
    rm -rf store/slurm
    LOSE_NODE=store/slurm/gate/short ci/slurm.sh "${gate[@]}" --on slurm --store store/slurm |
        tee target/there.txt
    diff target/here.txt target/there.txt
    # The shard on the killed node must have been restarted.
    ls store/slurm/gate/short/*-2.jsonl
    # Two workers of a campaign share its crash points, and try none twice.
    ci/slurm.sh faultbench campaign fixtures/crashes/store.toml --only crash-points --json \
        --on slurm --workers 2 --store store/slurm >target/campaign.json
    python3 -c 'import json, sys
points = json.load(sys.stdin)["crash_points"]
assert max(point["crashes"] for point in points) == 1' <target/campaign.json
}

# The benchmarks run here only if they are named.
check_campaigns() { ci/benchmarks.sh campaigns; }
check_mutants() { ci/benchmarks.sh mutants; }
check_regressions() { ci/benchmarks.sh regressions; }
check_zoo() { ci/benchmarks.sh zoo; }

if [ $# -eq 0 ]; then set -- "${checks[@]}"; fi
run_checks "${checks[*]} campaigns mutants regressions zoo" "$@"
