#!/usr/bin/env bash
# Fuzzes the program's readers with a stable compiler: guided by coverage, but without a sanitizer.
# An input that fails is saved in fuzz/artifacts.
#
#     fuzz/run.sh [SECONDS_EACH [TARGET...]]
set -euo pipefail

# Cargo also runs this script in place of the compiler, so that only our own code is instrumented.
if [ "${RUSTC_WRAPPER:-}" = "$0" ]; then
    case ${CARGO_PKG_NAME:-}:${CARGO_CRATE_NAME:-} in
    faultbench:faultbench | faultbench-fuzz:*)
        exec "$@" -Cpasses=sancov-module \
            -Cllvm-args=-sanitizer-coverage-{level=3,inline-8bit-counters,pc-table,trace-compares}
        ;;
    *) exec "$@" ;;
    esac
fi

cd "$(dirname "$0")"
targets=("${@:2}")
if [ ${#targets[@]} -eq 0 ]; then targets=(compose image assertions schedule); fi
RUSTC_WRAPPER=$PWD/run.sh CARGO_PROFILE_DEV_DEBUG=false cargo build --features program "${targets[@]/#/--bin=}"

mkdir -p artifacts corpus/{compose,image,assertions,schedule}
cp ../fixtures/webstack/compose.yaml corpus/compose/webstack
cp ../fixtures/compose/like-docker/compose.yaml corpus/compose/like-docker
{
    grep -v -e env_file -e ' secrets:' -e ' configs:' ../fixtures/compose/sample/compose.yaml
    printf '\0'
    cat ../fixtures/compose/sample/.env
} >corpus/compose/sample
grep -h '{"antithesis_assert' ../docs/reference/assertions.md >corpus/assertions/manual
printf '%s\n' '{"faultbench_quiet": "1"}' '{"a": [NaN, "\udc80"]}' >corpus/assertions/others
grep -rhoP -- "--schedule[= ]['\"]?\K[^'\"]+" ../docs ../tests | sort -u | split -l 1 -a 3 - corpus/schedule/
image=$(mktemp -d)
trap 'rm -r "$image"' EXIT
mkdir -p "$image/blobs/a"
echo '{"config": {"Cmd": ["a"]}, "rootfs": {}}' >"$image/blobs/a/b"
echo '{"config": {"digest": "a:b"}}' >"$image/blobs/a/c"
echo '{"manifests": [{"digest": "a:c"}]}' >"$image/index.json"
tar -b 1 -cf corpus/image/oci -C "$image" .
echo '[{"Config": "link", "RepoTags": ["app"]}]' >"$image/manifest.json"
ln -s blobs/a/b "$image/link"
ln "$image/index.json" "$image/.wh.blobs"
tar -b 1 -cf corpus/image/saved -C "$image" .
gzip -c corpus/image/saved >corpus/image/packed

for target in "${targets[@]}"; do
    "target/debug/$target" -max_total_time="${1:-60}" -timeout=30 -verbosity=0 -print_funcs=0 -print_final_stats=1 \
        -artifact_prefix="artifacts/$target-" "corpus/$target" 2>&1 | sed '/^unpacking image/d'
done
