#!/bin/sh
# Runs one shard in a pod: worker.sh JOB-DIRECTORY SHARDS ARGUMENT...
#
# The pod's log is the only way out. It gets faultbench's output, each record of the journal, and
# each saved run as an archive on one line. Only this shell prints, so that no two lines mix. The
# kubelet drops the earlier part of a running pod's log once that has 10 MiB. So all results are
# printed again, compressed, and the pod then ends at once.

part=$((JOB_COMPLETION_INDEX + 1))
# A volume outlives its jobs, so each job has its own directory, even if its name is used again.
store=$1${JOB_UID:+-$JOB_UID}/$part
shards=$2
shift 2
# The bytes of compressed runs that are printed while the shard runs, and at its end.
room_meanwhile=2000000
room_at_end=4000000

# shellcheck source=/dev/null
if [ -f "${0%/*}/secrets.sh" ]; then . "${0%/*}/secrets.sh"; fi
mkdir -p "$store" && work=$(mktemp -d "$store/.pod-XXXXXX") || exit 255
touch "$work/output" "$work/sent"

whole_lines() { head -n "$(wc -l <"$1")" "$1"; }

journal() {
    for file in "$store"/gate/*/*.jsonl; do
        if [ -f "$file" ]; then whole_lines "$file"; fi
    done
}

saved_runs() {
    grep -o '"dir":"[^"]*"' "$1" | cut -d '"' -f 4 | sort -u | while read -r run; do
        if [ -d "$run" ]; then printf '%s\n' "$run"; fi
    done
}

# Packs the run $1, and fails if that takes more than $2 bytes. The other arguments are for tar.
pack() {
    packed=$1 most=$2
    shift 2
    tar -cf - -C "$packed" "$@" . 2>/dev/null | gzip | head -c $((most + 1)) >"$work/archive"
    size=$(wc -c <"$work/archive")
    [ "$size" -le "$most" ] && gzip -t <"$work/archive" 2>/dev/null
}

# Prints as much of the run $1 as fits into $2 bytes, and takes that from $room.
send() {
    extent=whole
    if ! pack "$1" "$2"; then
        extent=part
        pack "$1" "$2" --exclude './nodes/*/data' --exclude './nodes/*/states' ||
            pack "$1" "$2" --exclude ./nodes --exclude '*.html' --exclude '*.jsonl' --exclude '*.log' \
                --exclude '*.pcap*' ||
            { : >"$work/archive" && size=0; }
    fi
    room=$((room - size))
    printf 'faultbench-run %s %s %s\n' $extent "$(base64 <"$work/archive" | tr -d '\n')" "$1"
}

printed=0 recorded=0 room=$room_meanwhile
report_news() {
    whole_lines "$work/output" | tail -n +$((printed + 1)) >"$work/new"
    printed=$((printed + $(wc -l <"$work/new")))
    cat "$work/new"
    journal | tail -n +$((recorded + 1)) >"$work/new"
    recorded=$((recorded + $(wc -l <"$work/new")))
    cat "$work/new"
    saved_runs "$work/new" >"$work/runs"
    while read -r run; do
        if ! grep -qxF "$run" "$work/sent"; then send "$run" $((room / 2)); fi
    done <"$work/runs"
    cat "$work/runs" >>"$work/sent"
}

all_results() {
    journal >"$work/journal"
    saved_runs "$work/journal" >"$work/runs"
    room=$room_at_end left=$(wc -l <"$work/runs")
    while read -r run; do
        send "$run" $((room / left))
        left=$((left - 1))
    done <"$work/runs"
    printf 'faultbench-records '
    gzip <"$work/journal" | base64 | tr -d '\n'
    echo
    echo "faultbench-end $(sort -u "$work/journal" | wc -l)"
}

faultbench "$@" --resume --store "$store" --shard "$part/$shards" >>"$work/output" 2>&1 &
worker=$!
stopped=no
trap 'stopped=yes; kill $worker 2>/dev/null' TERM
while kill -0 $worker 2>/dev/null; do
    report_news
    sleep 1
done
wait $worker
code=$?
# Kubernetes puts this into the pod's status.
if [ $code = 254 ] && [ -f /dev/termination-log ]; then tail -n 5 "$work/output" >/dev/termination-log; fi
echo >>"$work/output"
report_news
all_results >"$work/results"
if [ $stopped = yes ]; then
    # A deleted pod takes its log with it, so whoever follows the job needs a moment to read it.
    cat "$work/results"
    sleep 10
    code=143
fi
cat "$work/results"
rm -rf "$work"
exit $code
