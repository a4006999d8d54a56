#!/usr/bin/env python3
"""Runs compose files with Docker Compose and with faultbench, and compares what their services
see. Then measures how long each takes until another file's services are healthy.

    ci/containers.py [--compose PROGRAM] [--rounds N]

Needs a Docker engine, Compose 2, busybox-static and redis-server. Pulls no image.
"""

import argparse
import difflib
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

PROJECT = f"faultbench-containers-{os.getpid()}"
LIKE_DOCKER = Path(__file__).parent.parent / "fixtures/compose/like-docker"

DOCKERFILE = r"""
FROM scratch
COPY root /
RUN ["/bin/busybox", "--install", "-s", "/bin"]
RUN mkdir -p /data/sub /old /run && mkdir -m 1777 /tmp && echo seed >/data/sub/file && touch /old/file \
    && printf 'root:x:0:0::/root:/bin/sh\nstore:x:999:998::/data:/bin/sh\n' >/etc/passwd \
    && printf 'root:x:0:\nstore:x:998:\nkeys:x:77:store\n' >/etc/group \
    && chown -R store:store /data && chmod 750 /data && touch /secret && chmod 4010 /secret
RUN rm -r /old && mkdir /old && touch /old/new && ln /old/new /old/twin
ENV FROM_IMAGE=1 REPLACED=image
WORKDIR /data
VOLUME /data
HEALTHCHECK --interval=100ms --retries=300 CMD test -f /tmp/ready
ENTRYPOINT ["/bin/sh", "/look"]
CMD ["from", "the image"]
"""

# Prints what must be the same. A service that is not called `once` then keeps running.
LOOK = r"""
echo "process $$ with arguments: $*"
id; umask; pwd; hostname; cat /etc/hostname; ulimit -Sn; ulimit -Hn
xargs -0 -n1 </proc/1/environ | grep -v -e ^ANTITHESIS_ -e ^FAULTBENCH_SDK_ | sort
echo "started before: $(cat /order/names)"
stat -c '%n %u:%g %a' / /data /data/sub /data/sub/file /secret /old/* /order /tmp /run /dev/shm /etc/hosts
stat -c '%n %h' /old/*
for path in /data /order /run /tmp /conf /conf/file /etc/hosts /dev/shm /proc /proc/sys /sys /; do
    echo "$path $(awk -v path=$path '$2 == path { mode = substr($4, 1, 2) } END { print mode }' /proc/mounts)"
done
cat /conf/file; ls -d /dev/null /dev/fd/1 /dev/ptmx /sys/class/net/eth0; grep nameserver /etc/resolv.conf
for name in $NAMES; do echo "$name $(nslookup -type=a $name | grep -c '^Address: 1')"; done
grep extra /etc/hosts
[ -z "$STATIC" ] || nslookup -type=a first | grep '^Address: 1'
# Docker also grants MKNOD.
printf 'capabilities %x\n' $((0x$(awk '/CapEff/ { print $2 }' /proc/self/status) & ~(1 << 27)))
sleep 1
printf '%s ' $HOSTNAME >>/order/names
[ "$1" = once ] || { touch /tmp/ready; exec sleep 1d; }
"""

COMPARED = """
x-usual: &usual
  image: IMAGE
  ulimits: {nofile: {soft: 500, hard: 600}}
  volumes: ["order:/order", "./look:/look:ro", "./conf:/conf:ro"]
  stop_grace_period: 0s
services:
  prepare:
    <<: *usual
    hostname: prepare
    entrypoint: [sh, -c, "touch /order/names; chmod 666 /order/names; . /look", sh]
    command: once
  first:
    <<: *usual
    hostname: primary
    container_name: PROJECT-named
    depends_on: {prepare: {condition: service_completed_successfully}}
    environment: {REPLACED: service, BRACES: "{ip} $$HOME", NAMES: first}
    networks: {back: {aliases: [db], ipv4_address: 172.29.77.5}}
  second:
    <<: *usual
    hostname: second
    user: store
    working_dir: /new/dir
    command: a 'b c'
    depends_on: {first: {condition: service_healthy}}
    environment: {NAMES: first db primary PROJECT-named second, STATIC: "yes"}
    extra_hosts: ["extra:10.1.2.3"]
    networks: [back, default]
  third:
    <<: *usual
    hostname: third
    user: "5:77"
    entrypoint: [sh, /look]
    read_only: true
    tmpfs: [/tmp, /run]
    volumes: ["order:/order", "./look:/look:ro", "./conf/file:/conf/file:ro", "kept:/data:ro"]
    depends_on: {second: {condition: service_healthy}}
    environment: {NAMES: second first}
volumes: {order: {}, kept: {}}
networks:
  default: {internal: true}
  back: {internal: true, ipam: {config: [{subnet: 172.29.77.0/24}]}}
"""

ENDING = """
services: {db: {image: IMAGE, healthcheck: {disable: true}, KEYS}}
networks: {default: {internal: true}}
"""
ABORTS = "entrypoint: [sh, -c, 'kill -ABRT $$$$; sleep 1d']"
ENDINGS = [
    ABORTS,
    f"{ABORTS}, init: true",
    "entrypoint: sh",
    "entrypoint: sh, tty: true",
    "entrypoint: sh, stdin_open: true",
    "entrypoint: sh, tty: true, stdin_open: true, init: true",
    "entrypoint: 'true', restart: on-failure",
    "entrypoint: 'false', restart: 'on-failure:1'",
    "entrypoint: [su, store, -c, 'sleep 1d'], user: root",
]

TIMED = """
x-usual: &usual
  image: IMAGE
  entrypoint: [redis-server, --protected-mode, "no"]
  healthcheck: {test: [CMD, redis-cli, ping], interval: 100ms, retries: 300}
services:
  primary: *usual
  east: &replica
    <<: *usual
    command: --replicaof primary 6379
    depends_on: {primary: {condition: service_healthy}}
  west: *replica
networks:
  default: {internal: true}
"""


def output(*command: str | Path) -> str:
    ran = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if ran.returncode != 0:
        sys.exit(f"{command} exited with {ran.returncode}:\n{ran.stdout}")
    return ran.stdout


def build_image(work: Path) -> None:
    root = work / "image/root"
    files = {"/bin/busybox"}
    for program in ["/usr/bin/redis-server", "/usr/bin/redis-cli"]:
        files |= {program, *re.findall(r"/\S+", output("ldd", program))}
    for file in files:
        (root / file[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, root / file[1:])
    (work / "image/Dockerfile").write_text(DOCKERFILE)
    output("docker", "build", "--network=none", "--force-rm", "--tag", PROJECT, work / "image")


class Both:
    """A compose file, and the commands that run it."""

    def __init__(self, work: Path, text: str, compose: str) -> None:
        self.store = work / "store"
        file = work / "compose.yaml"
        file.write_text(re.sub(r"\b(IMAGE|PROJECT)\b", PROJECT, text))
        self.docker = [compose, "--project-name", PROJECT, "--file", str(file)]
        self.faultbench = ["faultbench", "run", f"--compose={file}", f"--store={self.store}"]
        self.faultbench += ["--time-limit=2s", "--seed=1"]

    def remove_containers(self) -> None:
        output(*self.docker, "down", "--volumes", "--timeout=0")

    def docker_lines(self, *up: str) -> list[str]:
        """What the services print, in the order of their names."""
        try:
            output(*self.docker, "up", *up)
            lines: list[str] = []
            for service in sorted(output(*self.docker, "config", "--services").split()):
                for container in output(*self.docker, "ps", "--all", "--quiet", service).split():
                    logs = subprocess.run(["docker", "logs", container], capture_output=True, text=True)
                    lines += [f"{service}: {line}" for line in logs.stdout.splitlines()]
            return lines
        finally:
            self.remove_containers()

    def faultbench_lines(self, *options: str) -> list[str]:
        output(*self.faultbench, *options)
        logs = sorted(self.store.glob("latest/nodes/*/stdout.log"))
        return [f"{log.parent.name}: {line}" for log in logs for line in log.read_text().splitlines()]

    def docker_seconds(self) -> float:
        start = time.monotonic()
        try:
            output(*self.docker, "up", "--wait")
            return time.monotonic() - start
        finally:
            self.remove_containers()

    def faultbench_seconds(self) -> float:
        """The time until the phase `setup`, which begins once every service is healthy."""
        start = time.monotonic()
        run = subprocess.Popen(self.faultbench, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        lines = {line.strip(): time.monotonic() - start for line in run.stdout or []}
        if run.wait() != 0:
            sys.exit("\n".join(lines))
        return lines["setup"]


def compared(docker: list[str], name: str, other: list[str]) -> list[str]:
    print(f"{name}: compared {len(docker)} lines")
    found = list(difflib.unified_diff(docker, other, "Docker", name, lineterm=""))
    return found if docker else ["the services printed nothing"]


def compare_keys(work: Path, compose: str) -> list[str]:
    os.environ["LIKE_DOCKER_IMAGE"] = PROJECT
    both = Both(work, (LIKE_DOCKER / "compose.yaml").read_text(), compose)
    others = {
        "faultbench": both.faultbench_lines(),
        "faultbench with virtual disks and clocks": both.faultbench_lines(
            "--schedule=kill on slow when write:checks for 10ms; clock:jump=1s:last at 0s for 1s"
        ),
        "expected.txt": (LIKE_DOCKER / "expected.txt").read_text().splitlines(),
    }
    # Docker comes last, because it writes to the sources of bind mounts, as root.
    try:
        docker = both.docker_lines("--detach")
    finally:
        remove = ["--rm", "--network=none", f"--volume={work}:/host", "--entrypoint=rm", PROJECT]
        output("docker", "run", *remove, "-rf", "/host/shared", "/host/pages")
    return [line for name, other in others.items() for line in compared(docker, name, other)]


def compare_ends(work: Path, compose: str) -> list[str]:
    """A run must fail if and only if its service ends under Docker."""
    docker: list[str] = []
    ours: list[str] = []
    for keys in ENDINGS:
        both = Both(work, ENDING.replace("KEYS", keys), compose)
        code = subprocess.run(both.faultbench, capture_output=True).returncode
        ours.append(f"{keys}: {code}")
        try:
            output(*both.docker, "up", "--detach")
            # A busy engine is slow to restart a service, so an expected end gets more time.
            for _ in range(10 if code else 1):
                time.sleep(3)
                is_up = output(*both.docker, "ps", "--quiet", "--status=running").strip()
                if not is_up:
                    break
            docker.append(f"{keys}: {0 if is_up else 3}")
        finally:
            both.remove_containers()
    return compared(docker, "faultbench's exit codes", ours)


def compare_and_time(work: Path, compose: str, rounds: int) -> bool:
    (work / "look").write_text(LOOK)
    (work / "conf").mkdir()
    (work / "conf/file").write_text("from the host\n")
    both = Both(work, COMPARED, compose)
    differences = compared(both.docker_lines("--wait"), "faultbench", both.faultbench_lines())
    differences += compare_keys(work, compose) + compare_ends(work, compose)
    print("\n".join(differences) or "every service saw the same")
    timed = Both(work, TIMED, compose)
    pairs = [(timed.docker_seconds(), timed.faultbench_seconds()) for _ in range(rounds)]
    docker, faultbench = zip(*pairs, strict=True)
    for name, times in [("docker compose up --wait", docker), ("faultbench run --compose", faultbench)]:
        print(f"{name}: median {statistics.median(times):.2f} s, {min(times):.2f} to {max(times):.2f} s")
    return not differences and statistics.median(faultbench) <= statistics.median(docker)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--compose", default="docker-compose")
    parser.add_argument("--rounds", type=int, default=5)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        os.environ["XDG_CACHE_HOME"] = name
        build_image(Path(name))
        try:
            return 0 if compare_and_time(Path(name), args.compose, args.rounds) else 1
        finally:
            output("docker", "image", "rm", PROJECT)


if __name__ == "__main__":
    sys.exit(main())
