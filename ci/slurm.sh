#!/usr/bin/env bash
# Runs a command with a temporary two-node Slurm cluster on this machine. Needs root, slurm-wlm and
# munge. The cluster is removed afterwards.
#
#     ci/slurm.sh faultbench gate gate.toml --on slurm
#
# With LOSE_NODE=DIR, one node is killed as soon as its shard has recorded a run in the gate folder DIR.
set -euo pipefail

dir=$(mktemp -d)
pids=()
end() {
    scancel --user="$(id -un)" 2>/dev/null || true
    # The cluster needs no clean shutdown, and unshare ignores signals other than SIGKILL.
    for pid in "${pids[@]}"; do
        kill -KILL "$pid" 2>/dev/null || true
    done
    wait 2>/dev/null
    rm -rf "$dir"
}
trap end EXIT

start() {
    "$@" >>"$dir/daemons.log" 2>&1 &
    pids+=($!)
}

host=$(hostname -s)
export SLURM_CONF=$dir/slurm.conf
cat >"$SLURM_CONF" <<CONF
ClusterName=faultbench
SlurmctldHost=$host(127.0.0.1)
SlurmctldPort=16817
SlurmUser=root
AuthType=auth/munge
# A job that lost its node waits for cred_expire before it restarts.
AuthInfo=socket=$dir/munge.socket,cred_expire=5
StateSaveLocation=$dir/state
SlurmdSpoolDir=$dir/%n
SlurmctldPidFile=$dir/slurmctld.pid
SlurmdPidFile=$dir/%n.pid
SlurmctldLogFile=$dir/slurmctld.log
SlurmdLogFile=$dir/%n.log
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
ReturnToService=2
SlurmdTimeout=5
NodeName=w1 NodeHostname=$host NodeAddr=127.0.0.1 Port=17001 CPUs=1
NodeName=w2 NodeHostname=$host NodeAddr=127.0.0.1 Port=17002 CPUs=1
PartitionName=all Nodes=w1,w2 Default=YES State=UP
CONF
mkdir "$dir/state" "$dir/w1" "$dir/w2"

dd if=/dev/urandom of="$dir/munge.key" bs=128 count=1 status=none
chmod 700 "$dir" "$dir/munge.key"
start munged --foreground --force --key-file="$dir/munge.key" --socket="$dir/munge.socket" \
    --pid-file="$dir/munged.pid" --seed-file="$dir/munged.seed" --log-file="$dir/munged.log"
until test -S "$dir/munge.socket"; do sleep 0.1; done
start slurmctld -D
# Each node has its own PID namespace, so killing a node also kills its jobs.
node() { start unshare --pid --fork --kill-child --mount-proc slurmd -D -N "$1"; }
node w1
node w2
lost=${pids[-1]}

for _ in $(seq 300); do
    if test "$(sinfo --noheader --states=idle --format=%D 2>/dev/null)" = 2; then
        break
    fi
    sleep 0.1
done
sinfo >&2

if test -n "${LOSE_NODE:-}"; then
    (
        until shard=$(squeue --noheader --nodelist=w2 --states=running --format=%K) &&
            grep -qs exit_code "$LOSE_NODE/${shard}of"*.jsonl; do sleep 0.1; done
        echo "ci/slurm.sh: killing node w2" >&2
        kill -KILL "$lost"
        touch "$dir/lost"
    ) &
    pids+=($!)
fi
"$@"
if test -n "${LOSE_NODE:-}" && ! test -e "$dir/lost"; then
    echo "ci/slurm.sh: no node was killed, because w2 recorded no run in the folder $LOSE_NODE" >&2
    exit 1
fi
