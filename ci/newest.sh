#!/usr/bin/env bash
# Runs each built-in database in the newest version that Debian's testing release or conda-forge has.
# Needs Debian 12, root, micromamba, and a static faultbench on PATH.
#
#     ci/newest.sh [debian | conda] [--store DIR]
set -euo pipefail
cd "$(dirname "$0")/.."
source ci/steps.sh

# Runs a command in the root file system $1, in the repository. Call it in a new mount namespace.
# The kernel does not create user namespaces in a chroot.
enter() {
    local root=$1 dir
    mount --bind "$root" "$root"
    for dir in /dev /proc /sys "$PWD"; do
        mkdir -p "$root$dir"
        mount --rbind "$dir" "$root$dir"
    done
    pivot_root "$root" "$root/mnt"
    exec env -i --chdir="$PWD" HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin "${@:2}"
}
export -f enter

debian() {
    local root=$PWD/target/roots/testing
    if [ ! -d "$root" ]; then
        install_packages mmdebstrap
        rm -rf "$root.partial"
        mkdir -p target/roots
        # The lists of `testing` expire after a week. A mirror that lags only gives older test subjects.
        mmdebstrap --variant=essential --aptopt='Acquire::Check-Valid-Until "false"' \
            --include=curl,etcd-server,galera-4,mariadb-server,nats-server \
            --include=patroni,postgresql,procps,python3-etcd,rabbitmq-server,rsync,zookeeper \
            testing "$root.partial"
        mv "$root.partial" "$root"
    fi
    install "$(command -v faultbench)" "$root/usr/local/bin/"
    unshare --mount bash -ec 'enter "$@"' - "$root" faultbench gate ci/newest/debian.toml "$@"
}

conda() {
    install_packages tarantool
    install_from_conda consul consul python curl
    install_from_conda couchdb couchdb python curl
    install_from_conda mongo mongodb pymongo
    install_from_conda opensearch opensearch python curl
    install_from_conda rabbitmq 'rabbitmq-server>=4' pika
    install_from_conda redis redis-server
    install_from_conda seaweedfs seaweedfs curl
    faultbench gate ci/newest/conda.toml "$@"
    # On another fabric, OpenSearch needs a higher limit of open files than some machines have.
    faultbench run opensearch --binary opensearch=target/opensearch/bin/opensearch --fabric loopback \
        --workload broadcast --rate 10 --time-limit 8s --schedule 'pause:n3 at 4s for 1s' "$@"
}

case ${1:-} in
debian | conda) "$@" ;;
*)
    code=0
    for source in debian conda; do ci/newest.sh $source "$@" || code=$?; done
    exit $code
    ;;
esac
