#!/usr/bin/env bash
# Runs pjdfstest and fsx on a virtual disk and on the host's file system, and fails if the results
# differ. Needs root, and faultbench, pjdfstest and fsx in PATH.
set -euo pipefail

# pjdfstest runs this test only on a file system whose limit it knows, which FUSE does not report.
exceptions='link::link_count_max'

# Runs both suites in the working directory, and writes their results into the directory $1.
suites() {
    stat --file-system --format %T . >"$1/kind"
    # The path of a socket must be short, and other users must be able to reach the directory.
    mkdir "$1/m"
    chmod 755 . "$1"
    # shellcheck disable=SC2016
    unshare --mount sh -c 'mount --bind . "$1/m" && cd "$1/m" &&
        pjdfstest -c "$1/../pjdfstest.toml" -p "$1/m"' sh "$1" >"$1/pjdfstest" 2>&1 || true
    for seed in 1 2 3; do
        fsx -f "$1/../fsx.toml" -N 20000 -S $seed -P "$1" fsx.$seed 2>&1 | tail -n 1 >>"$1/fsx" || true
    done
    touch "$1/done"
}

if [ "${1:-}" = --as-node ]; then
    test -e "$2/done" || suites "$2"
    exec sleep infinity
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
mkdir "$work"/{host,disk,plain}
cat >"$work/pjdfstest.toml" <<END
[features]
posix_fallocate = {}
rename_ctime = {}
utime_now = {}
utimensat = {}
[settings]
naptime = 0.02
allow_remount = false
[dummy_auth]
entries = [["nobody", "nogroup"], ["daemon", "daemon"]]
END
printf '[weights]\n' >"$work/fsx.toml"
printf '%s = 1\n' close_open invalidate fsync fdatasync posix_fallocate punch_hole sendfile \
    posix_fadvise copy_file_range >>"$work/fsx.toml"
cat >"$work/suites.toml" <<END
recovery-deadline = "20m"
[role.suites]
command = ["$(realpath "$0")", "--as-node", "$work/disk"]
ready.command = ["test", "-e", "$work/disk/done"]
END

(cd "$work/plain" && suites "$work/host")
faultbench run --quiet --target "$work/suites.toml" --store "$work/store" --time-limit 2s \
    --schedule 'power:clean at 500ms for 100ms' >"$work/run.log" 2>&1 || true
test -e "$work/disk/done" || { cat "$work/run.log" && false; }

grep -q fuse "$work/disk/kind"
tail -n 1 "$work"/{host,disk}/pjdfstest
outcomes() { grep -E '^\S+::\S+ +\S+$' "$work/$1/pjdfstest" | grep -vE "^($exceptions) " | sort; }
test "$(outcomes disk | grep -c ' ok$')" -ge 300
diff <(outcomes host) <(outcomes disk)
cat "$work/disk/fsx"
test "$(grep -c 'A-OK' "$work/disk/fsx")" -eq 3
