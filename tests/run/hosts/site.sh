# Functions that build and inspect three hosts. They run in the test's own namespaces, and in the
# test's directory. Host dbN has the address 10.1.0.N. It also has 10.2.0.N and fd02::N on a second
# network, which the controller cannot reach.
set -eu
PATH=$PWD/bin:$PATH:/usr/sbin:/sbin

program() { { echo '#!/bin/sh'; cat; } >"bin/$1"; chmod +x "bin/$1"; }

retry() {
    for _ in $(seq 600); do "$@" >/dev/null 2>&1 && return; sleep 0.2; done
    "$@"
}

listens() { on "$1" ss -ltnH "sport = :$2" | grep -q .; }

network() {
    mount -t tmpfs -o mode=755 tmpfs /run
    mkdir bin /run/sshd
    program on <<END
at=/proc/\$(cat $PWD/\$1.pid)/ns; shift
exec nsenter --net=\$at/net --mount=\$at/mnt --pid=\$at/pid_for_children env -C $PWD "\$@"
END
    ip link set lo up
    for net in 1 2; do ip link add name net$net up type bridge; done
    ip address add 10.1.0.254/24 dev net1
}

# host N [INIT]
host() {
    unshare --net --pid --uts --ipc --fork --mount-proc \
        sh -c "touch db$1.up; ${2:-while :; do sleep 1000; done}" >db$1.log 2>&1 &
    echo $! >db$1.pid
    retry test -e db$1.up
    for net in 1 2; do
        ip link add name db$1-$net up master net$net type veth peer name eth$net netns $!
        on db$1 sh -c "ip address add 10.$net.0.$1/24 dev eth$net; ip link set eth$net up"
    done
    on db$1 sh -ec "
        ip link set lo up
        ip address add fd02::$1/64 dev eth2 nodad || true
        ip address add 172.17.0.1/32 dev lo
        nft 'table inet owner { chain input { type filter hook input priority 0; tcp dport 9 drop; }; }'
        ! command -v iptables >/dev/null || iptables -A INPUT -p tcp --dport 7 -j DROP"
}

hosts() { for n in 1 2 3; do host $n; done; }

# deploy PORT [NUMBERS]: installs standard input as the program `store`, and starts it on the hosts.
deploy() {
    program store
    for n in ${2:-1 2 3}; do on db$n setsid -f store $n >>db$n.log 2>&1; done
    for n in ${2:-1 2 3}; do retry listens db$n "$1"; done
}

# The members have their own names and ports, and talk to each other on the second network.
etcd_cluster() {
    deploy 7000 <<'END'
exec etcd --name member$1 --data-dir /run/etcd$1 \
    --listen-client-urls http://0.0.0.0:7000 --advertise-client-urls http://10.1.0.$1:7000 \
    --listen-peer-urls http://10.2.0.$1:7001 --initial-advertise-peer-urls http://10.2.0.$1:7001 \
    --initial-cluster member1=http://10.2.0.1:7001,member2=http://10.2.0.2:7001,member3=http://10.2.0.3:7001
END
}

# Three independent servers. Their wrapper stops itself whenever its child is stopped.
redis_servers() {
    deploy 7000 <<'END'
exec runuser -u root -- redis-server --port 7000 --protected-mode no --save ''
END
}

# Starts sshd on port 2222 of every host. db1 is the jump host for db2. A login has its own home,
# because the start-up files in the real one may take locks or many seconds.
ssh_servers() {
    for key in host user stranger; do ssh-keygen -q -t ed25519 -N '' -f $key.key; done
    echo "* $(cat host.key.pub)" >known_hosts
    for n in 1 2 3; do
        on db$n "$(command -v sshd)" -f /dev/null -p 2222 -h "$PWD/host.key" -o PidFile=none \
            -o StrictModes=no -o SetEnv=HOME="$PWD" -o AuthorizedKeysFile="$PWD/user.key.pub"
        printf 'Host db%s\nHostName 10.1.0.%s\nIdentityFile %s\n' $n $n "$PWD/user.key"
        retry listens db$n 2222
    done >ssh_config
    cat >>ssh_config <<END
Host db2
ProxyJump db1
Host locked
HostName 10.1.0.3
IdentityFile $PWD/stranger.key
Host *
Port 2222
IdentityAgent none
KexAlgorithms curve25519-sha256
UserKnownHostsFile $PWD/known_hosts
END
    ssh=$(command -v ssh)
    echo "exec $ssh -F $PWD/ssh_config \"\$@\"" | program ssh
}

# systemd_host N CGROUP: a host whose PID 1 is systemd, with Redis and a service that needs it.
# systemd sees this machine's files and kernel settings as read-only.
systemd_host() {
    mkdir units
    cat >units/store.service <<END
[Unit]
DefaultDependencies=no
[Service]
ExecStart=$(command -v redis-server) --port 7000 --protected-mode no --dir /run --appendonly yes
StandardOutput=null
Restart=always
END
    cat >units/app.service <<END
[Unit]
DefaultDependencies=no
Requires=store.service
[Service]
ExecStart=$(command -v sleep) 86400
StandardOutput=null
END
    program boot <<'END'
set -e
mount -t tmpfs tmpfs /run
mkdir /run/dev
cp -a /dev/null /dev/zero /dev/random /dev/urandom /run/dev
mount --bind /run/dev /dev
mount --bind -o ro /proc/sys /proc/sys
mount -t sysfs -o ro sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -o remount,bind,ro /
exec setpriv --bounding-set -sys_time,-sys_module,-sys_boot env -i container=test \
    SYSTEMD_UNIT_PATH="$PWD/units" SYSTEMD_GENERATOR_PATH=/run/none \
    /lib/systemd/systemd --unit=app.service --log-target=null
END
    host "$1" "echo 0 >$2/cgroup.procs && exec unshare --cgroup boot"
    retry listens "db$1" 7000
}

# Creates an authority, a client certificate, and a server certificate for the name db1.test.
certificates() {
    new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    $new -subj /CN=authority -keyout ca.key -out ca.pem
    for name in db1 client; do
        $new -subj /O=$name -keyout $name.key -out $name.pem -CA ca.pem -CAkey ca.key \
            -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:$name.test
    done
}

# Prints everything that a run may change: rules, paused processes, timers and listeners.
state() {
    for host in db*.pid; do
        on "${host%.pid}" sh -c '
            nft --stateless list ruleset
            grep -hs "^State:.T" /proc/[0-9]*/status
            grep -ahos "[f]aultbench-timer" /proc/[0-9]*/cmdline
            ss -ltnH "sport = :7000" | grep -q . && echo listening || echo closed'
    done
}
