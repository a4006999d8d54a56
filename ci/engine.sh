#!/usr/bin/env bash
# Tests existing hosts that are containers of a real Docker engine: three of etcd, which serve the
# clients, and one of Redis in a role of its own. Needs root, etcd, redis-server, nft and faultbench.
set -euo pipefail

name=faultbench-engine-$$
work=$(mktemp -d)
etcds=("$name-1" "$name-2" "$name-3")
clean_up() {
    docker rm --force "${etcds[@]}" "$name-cache" >/dev/null
    docker network rm "$name" >/dev/null
    docker rmi "$name" >/dev/null
    rm -rf "$work"
}
trap clean_up EXIT
cd "$work"

# The image has only the two servers and their libraries: no shell, and none of faultbench's tools.
programs=("$(command -v etcd)" "$(command -v redis-server)")
{ printf '%s\n' "${programs[@]}" && ldd "${programs[@]}" | grep -o '/[^ :]*'; } | sort -u |
    tar -chf - -T - 2>/dev/null | docker import - "$name" >/dev/null
net=10.213.77
docker network create --subnet $net.0/24 "$name" >/dev/null
start() { docker run --detach --restart always --network "$name" --name "$1" --ip "$net.$2" "$name" "${@:3}"; }
for n in 1 2 3; do
    start "$name-$n" 1$n "${programs[0]}" --name m$n --data-dir /data \
        --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$net.1$n:2379 \
        --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$net.1$n:2380 \
        --initial-cluster m1=http://$net.11:2380,m2=http://$net.12:2380,m3=http://$net.13:2380
done >/dev/null
start "$name-cache" 20 "${programs[1]}" --save '' >/dev/null

cat >containers.toml <<END
engine = "docker"
serves = "etcd"
workloads = ["register"]
client = { built-in = "etcd" }
allow = ["partition", "pause", "kill", "restart"]
role.etcd = { port = 2379, nodes = ["${etcds[0]}", "${etcds[1]}", "${etcds[2]}"] }
role.cache = { port = 6379, nodes = ["$name-cache"] }
END
for _ in $(seq 30); do faultbench probe containers.toml >/dev/null 2>&1 && break; sleep 1; done
run=(faultbench run --target containers.toml --seed 1 --rate 40 --quiet)

echo "every fault is observed"
"${run[@]}" --time-limit 50s --schedule "kill:leader at 1s for 6s; restart:etcd-2 at 12s for 2s;
    kill:cache at 20s for 1s; pause:one@etcd at 25s for 3s; partition:leader at 30s for 8s;
    kill:etcd at 42s for 1s"
test "$(grep -c '"state": "installed"' store/latest/results.json)" -eq 6

echo "stale reads are found in containers that have been restarted"
code=0
"${run[@]}" --with reads=serializable --concurrency 18 --time-limit 12s \
    --schedule "partition:leader at 1s for 9s" || code=$?
test $code -eq 1

echo "a killed container comes back without faultbench"
is_running() { test "$(docker inspect -f '{{.State.Running}}' "$name-cache")" = true; }
"${run[@]}" --time-limit 10s --schedule "kill:cache at 1s for 8s" &
for _ in $(seq 300); do is_running || break; sleep 0.2; done
kill -KILL $!
sleep 5
if is_running; then echo "the container was not down" && exit 1; fi
for _ in $(seq 60); do is_running && break; sleep 1; done
is_running
