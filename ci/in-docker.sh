#!/usr/bin/env bash
# Runs faultbench as root in containers of a real Docker engine: with Docker's defaults, which are
# those of ci/gitlab-ci.yml, and with the options that `doctor` advises there.
# Needs root, postgresql, mariadb-server and faultbench with the feature `databases`.
set -euo pipefail

image=faultbench-in-docker-$$
work=$(mktemp -d)
clean_up() {
    docker rmi "$image" >/dev/null
    rm -rf "$work"
}
trap clean_up EXIT
cp "$(command -v faultbench)" "$work/"
cd "$work"

# The image has this machine's users and links. Each container gets its /usr.
mkdir -p root/{etc,root/project} && mkdir -m 1777 root/tmp && chmod 700 root/root
cp -a /etc/{alternatives,group,ld.so.cache,passwd} root/etc/
for dir in bin lib lib64 sbin; do ln -s usr/$dir root/$dir; done
tar -C root -c . | docker import - "$image" >/dev/null
mkdir project
options=()
job() {
    docker run --rm --network none --entrypoint '' --workdir /root/project --volume /usr:/usr:ro \
        --volume "$work/project:/root/project" --volume "$work/faultbench:/faultbench:ro" \
        "${options[@]}" "$image" /faultbench "$@"
}

echo "the jobs of the GitLab example run servers that refuse root"
cat >project/gate.toml <<'END'
[[case]]
name = "postgres"
target = "postgres"
nodes = 3
workload = "set"
schedule = "kill:n2 at 1s for 100ms; clock:jump=1h:n1 at 2s for 1s; partition:n3 at 3s for 1s"
time-limit = "6s"

# PostgreSQL's backends start their own sessions, and overwrite their environment.
[[case]]
name = "paused"
target = "postgres"
nodes = 1
workload = "set"
schedule = "pause at 1s for 1s"
time-limit = "4s"

[[case]]
name = "mariadb"
target = "mariadb"
workload = "set"
schedule = "kill at 2s for 100ms"
time-limit = "8s"
END
job doctor >doctor.txt
for shard in 1 2; do job gate gate.toml --unjudged --shard $shard/2 --results-dir part-$shard; done
job gate merge part-1 part-2 --junit gate.xml
echo "so do worker processes and the other commands"
job gate gate.toml --jobs 2
job probe postgres

echo "the options that doctor has advised allow power cuts"
# shellcheck disable=SC2016 # The backticks are doctor's.
read -ra options < <(sed -n '$s/.*seccomp profile.*`\(.*\)`$/\1/p' doctor.txt)
job run postgres --workload set --nodes 1 --schedule 'power at 2s for 100ms' --time-limit 8s
