#!/usr/bin/env bash
# Runs a command with a temporary Kubernetes cluster of one node, and removes the cluster again.
#
#     ci/kubernetes/cluster.sh faultbench gate gate.toml --on kubernetes --worker-image faultbench:test
#
# The cluster and the command have their own network, mounts, processes and cgroups. Nothing is
# pulled: the image faultbench:test is made of BusyBox, `fixtures`, and the faultbench on PATH. Needs
# root, Kubernetes' servers and kubectl, and Debian's busybox-static, containerd,
# containernetworking-plugins, etcd-server, iproute2, openssl and runc.
set -euo pipefail
repository=$(realpath "$(dirname "$0")/../..")

# Prints the directory of this process's cgroup in each hierarchy.
own_cgroups() {
    local controllers path mount
    while IFS=: read -r _ controllers path; do
        if [ -z "$controllers" ]; then
            mount=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || continue
            # In version 2, a group with processes cannot pass its controllers on.
            path=
        else
            mount=$(findmnt --noheadings --first-only --types cgroup --options "$controllers" --output TARGET) ||
                continue
        fi
        echo "$mount${path%/}"
    done </proc/self/cgroup
}

if [ -z "${CLUSTER_DIR:-}" ]; then
    for program in busybox containerd ctr etcd faultbench ip kube-apiserver kube-controller-manager \
        kube-scheduler kubectl kubelet openssl runc; do
        command -v $program >/dev/null || { echo "$0 needs $program on PATH" >&2 && exit 1; }
    done
    CLUSTER_DIR=$(mktemp -d)
    export CLUSTER_DIR
    mapfile -t groups < <(own_cgroups | sed "s|\$|/faultbench-cluster-$$|")
    # shellcheck disable=SC2317  # The trap calls it.
    remove() {
        # The kernel needs a moment to end the processes of the namespace.
        for _ in $(seq 100); do
            find "${groups[@]}" -depth -type d -delete 2>/dev/null && break
            sleep 0.1
        done
        rm -rf "$CLUSTER_DIR"
    }
    trap remove EXIT
    mkdir "${groups[@]}"
    for group in "${groups[@]}"; do
        for file in cpuset.cpus cpuset.mems; do
            if [ -e "$group/tasks" ] && [ -e "$group/$file" ]; then cat "$group/../$file" >"$group/$file"; fi
        done
    done
    printf '%s\n' "${groups[@]}" >"$CLUSTER_DIR/cgroups"
    # shellcheck disable=SC2016  # The inner shell expands these.
    unshare --net --mount --uts --ipc --pid --fork --kill-child --mount-proc bash -ec '
        mapfile -t groups <"$CLUSTER_DIR/cgroups"
        for group in "${groups[@]}"; do echo $$ >"$group/cgroup.procs"; done
        exec unshare --cgroup "$@"' cluster "$0" "$@"
    exit
fi
dir=$CLUSTER_DIR
unset CLUSTER_DIR

isolate() {
    local hierarchies target type options setting
    hostname node
    ip link set lo up
    ip address add 10.99.0.1/32 dev lo

    # The new mounts show only this namespace's interfaces and cgroups.
    hierarchies=$(findmnt --noheadings --raw --types cgroup,cgroup2 --output TARGET,FSTYPE,FS-OPTIONS)
    mount -t sysfs sysfs /sys
    mount -t tmpfs tmpfs /sys/fs/cgroup
    while read -r target type options; do
        mkdir -p "$target"
        mount -t "$type" -o "$(sed -E 's/,release_agent=[^,]*//' <<<"$options")" "$type" "$target"
    done <<<"$hierarchies"
    if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
        mkdir /sys/fs/cgroup/init
        echo $$ >/sys/fs/cgroup/init/cgroup.procs
    fi

    for target in /run /var/lib /var/log; do
        mkdir -p "$dir$target"
        mount --bind "$dir$target" $target
    done
    # The kubelet would write these settings of the whole machine. It reads files in their place.
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        target=$(mktemp -p "$dir")
        echo "${setting#*=}" >"$target"
        mount --bind "$target" "/proc/sys/${setting%=*}"
    done
    mount --make-rshared /
}

start() { "$@" </dev/null >"$dir/$1.log" 2>&1 & }

wait_until() {
    for _ in $(seq 300); do
        if "$@" >"$dir/waiting.log" 2>&1; then return; fi
        sleep 1
    done
    tail -n 15 "$dir"/*.log >&2
    echo "$0: the cluster did not start; the last wait was for: $*" >&2
    return 1
}

start_control_plane() {
    openssl req -x509 -newkey rsa:2048 -nodes -days 7 -subj /CN=cluster -addext subjectAltName=IP:127.0.0.1 \
        -keyout "$dir/key.pem" -out "$dir/certificate.pem" 2>/dev/null
    local token
    token=$(openssl rand -hex 16)
    echo "$token,admin,admin,system:masters" >"$dir/tokens.csv"
    cat >"$KUBECONFIG" <<END
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: "$dir/certificate.pem"}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
END
    start etcd --data-dir "$dir/etcd" --listen-client-urls http://127.0.0.1:2379 \
        --advertise-client-urls http://127.0.0.1:2379
    start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.99.0.1 \
        --tls-cert-file "$dir/certificate.pem" --tls-private-key-file "$dir/key.pem" \
        --token-auth-file "$dir/tokens.csv" --authorization-mode RBAC --allow-privileged \
        --service-account-issuer test --service-account-key-file "$dir/key.pem" \
        --service-account-signing-key-file "$dir/key.pem" --service-cluster-ip-range 10.99.1.0/24 \
        --kubelet-preferred-address-types InternalIP
    wait_until kubectl get --raw /readyz
    start kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false \
        --service-account-private-key-file "$dir/key.pem" --root-ca-file "$dir/certificate.pem"
    start kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
}

# Imports the directory $2 as the image $1, with the settings $3.
import_image() {
    local work
    work=$(mktemp -d -p "$dir")
    tar -cf "$work/layer.tar" -C "$2" .
    printf '{"architecture": "%s", "os": "linux", "config": %s, "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' \
        "$(dpkg --print-architecture)" "$3" "$(sha256sum <"$work/layer.tar" | cut -d' ' -f1)" >"$work/config.json"
    echo '[{"Config": "config.json", "RepoTags": ["'"$1"'"], "Layers": ["layer.tar"]}]' >"$work/manifest.json"
    tar -cf - -C "$work" manifest.json config.json layer.tar | ctr --namespace k8s.io images import - >/dev/null
    rm -rf "$work"
}

import_images() {
    local root=$dir/image program applet
    mkdir -p "$root/bin" "$root/faultbench"
    mkdir -m 1777 "$root/tmp"
    cp "$(command -v busybox)" "$root/bin/"
    for applet in $(busybox --list | grep -vx busybox); do ln -s busybox "$root/bin/$applet"; done
    import_image pause:test "$root" '{"Entrypoint": ["/bin/sleep", "inf"]}'
    program=$(command -v faultbench)
    cp "$program" "$root/bin/"
    # A package's binary is static.
    { ldd "$program" 2>/dev/null || true; } | { grep -o '/[^ ]*' || true; } | xargs -r cp --parents -L -t "$root"
    cp -r "$repository/fixtures" "$root/faultbench/"
    import_image faultbench:test "$root" '{"Env": ["PATH=/bin"], "WorkingDir": "/faultbench"}'
}

start_node() {
    mkdir "$dir/cni"
    cat >"$dir/cni/pods.conflist" <<END
{"cniVersion": "1.0.0", "name": "pods",
 "plugins": [{"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.99.2.0/24"}}]}
END
    cat >"$dir/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause:test"
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$dir/cni" }
END
    start containerd --config "$dir/containerd.toml"
    wait_until ctr version
    import_images
    cat >"$dir/kubelet.yml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
volumePluginDir: $dir/plugins
resolvConf: ""
failSwapOn: false
failCgroupV1: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
# The disk belongs to the machine, and may be nearly full.
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 100Mi}
END
    start kubelet --config "$dir/kubelet.yml" --kubeconfig "$KUBECONFIG" --node-ip 10.99.0.1
}

export KUBECONFIG=$dir/kubeconfig KUBECACHEDIR=$dir/cache
isolate
start_control_plane
start_node
wait_until kubectl wait --for=condition=Ready --timeout=1s node/node
wait_until kubectl get serviceaccount default
kubectl get nodes >&2
# This shell is the namespace's first process, so its end ends the cluster.
"$@"
