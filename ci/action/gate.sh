#!/usr/bin/env bash
# A step of action.yml: runs a gate, a campaign or one shard, or merges shards. Exits as faultbench does.
set -euo pipefail
shopt -s nullglob
fail() {
    echo "::error::$1"
    exit 254
}

work=$(mktemp -d "$RUNNER_TEMP/gate.XXXX")
mkdir "$work/store"
memory=$RUNNER_TEMP/$INPUT_NAME-memory
mkdir -p "$memory"
cp -r "$memory/." "$work/store"
read -ra options <<<"${INPUT_ARGS//$'\n'/ }"

if [ "$INPUT_MERGE" = true ]; then
    [ -z "$INPUT_SHARD" ] || fail "Set either 'shard' or 'merge', not both."
    command=(gate merge)
    for archive in "$RUNNER_TEMP/$INPUT_NAME-shards"/*.tar.gz; do
        tar xzf "$archive" --directory "$work" --one-top-level
        command+=("$work/$(basename "$archive" .tar.gz)/store")
    done
    [ ${#command[@]} -gt 2 ] || fail "No shards of '$INPUT_NAME' found. Check 'needs' and 'name'."
elif [ -n "$INPUT_CAMPAIGN" ]; then
    [ -z "$INPUT_GATE" ] || fail "Set either 'gate' or 'campaign', not both."
    command=(campaign "$INPUT_CAMPAIGN")
    [ -d "$memory/gate" ] || echo "::notice::This campaign starts without memory of earlier ones." \
        "GitHub removes a cache that was not used for seven days."
    faultbench doctor || true
else
    [ -n "$INPUT_GATE" ] || fail "'shard' requires 'gate' or 'campaign'."
    command=(gate "$INPUT_GATE")
    faultbench doctor || true
fi

if [ -n "$INPUT_SHARD" ]; then
    artifact=$INPUT_NAME-shard-${INPUT_SHARD//\//-of-}
    command+=(--shard "$INPUT_SHARD" --unjudged)
else
    artifact=$INPUT_NAME-unexpected
    command+=(--junit "$work/junit.xml" --markdown "$GITHUB_STEP_SUMMARY")
    echo "junit=$work/junit.xml" >>"$GITHUB_OUTPUT"
fi

code=0
faultbench "${command[@]}" --store "$work/store" "${options[@]}" || code=$?
(cd "$work/store" && for file in gate/*/memory.json; do cp --parents "$file" "$memory"; done)

# The store is archived because artifacts cannot hold symbolic links or file names with colons.
if [ -n "$INPUT_SHARD" ] || [ $code -ne 0 ]; then
    tar czf "$RUNNER_TEMP/$artifact.tar.gz" --exclude .secrets --directory "$work" store
    echo "artifact=$artifact" >>"$GITHUB_OUTPUT"
fi
exit $code
