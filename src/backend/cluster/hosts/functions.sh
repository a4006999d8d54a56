# The functions that faultbench defines in every shell on a host. They use POSIX sh and create no
# files. The caller sets fb_run and fb_port. A process is written as PID:START_TIME, so that a
# reused PID never receives a signal.

PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
# Containers may share a process table, so timers are named after their network namespace. That of
# an engine's container changes when it restarts, but its name does not.
fb_net=${FB_CONTAINER:-$(readlink /proc/self/ns/net | tr -dc 0-9)}

fb_fail() { echo "$*" >&2; exit 1; }

# fb_wait SECONDS COMMAND...: repeats the command until it succeeds.
fb_wait() {
    fb_tries=$(($1 * 10))
    shift
    until "$@"; do
        [ $((fb_tries -= 1)) -gt 0 ] || return 1
        sleep 0.1
    done
}

# Timers

# fb_timers PATTERN: prints the PIDs of the timers whose label (RUN-NAME) matches PATTERN.
fb_timers() {
    grep -las "[f]aultbench-timer-$fb_net-$1:" /proc/[0-9]*/cmdline | cut -d/ -f3
}

# fb_arm NAME SECONDS CODE: starts a timer that outlives this shell. Returns once the timer runs.
fb_arm() {
    fb_armed=$(FB_CODE="$fb_functions
$3" setsid sh -c 'code=$FB_CODE; unset FB_CODE; echo yes; exec >/dev/null; sleep $1; eval "$code"' \
        "faultbench-timer-$fb_net-$fb_run-$1:" "$2" </dev/null 2>/dev/null &)
    [ "$fb_armed" = yes ] || fb_fail "cannot start the timer that ends the fault"
}

fb_is_armed() { [ "$(fb_timers "$fb_run-$1")" ]; }
fb_cancel() { for fb_pid; do kill -KILL "-$fb_pid" 2>/dev/null; done; true; }
fb_disarm() { fb_cancel $(fb_timers "$fb_run-$1"); }

# Processes

fb_sockets() { ss -ltnpH "sport = :$fb_port"; }

# With socket activation, systemd also holds the socket.
fb_listeners() {
    fb_sockets | sed 's/"systemd",pid=[0-9]*//g' | grep -o 'pid=[0-9]*' | cut -d= -f2 | sort -un
}

fb_listens() { [ "$(fb_listeners)" ]; }

# fb_stat FILE...: prints PID, state, parent and start time for each live process or thread.
fb_stat() {
    cat "$@" </dev/null 2>/dev/null |
        awk '{ pid = $1; sub(/.*\) /, ""); if ($1 != "Z" && $1 != "X") print pid, $1, $2, $20 }'
}

# Prints the store's processes: the listeners and their descendants.
fb_store() {
    fb_stat /proc/[0-9]*/stat | awk -v roots=" $(echo $(fb_listeners)) " '
        { parent[$1] = $3; start[$1] = $4 }
        END {
            for (pid in start)
                for (up = pid; up in start; up = parent[up])
                    if (index(roots, " " up " ")) { print pid ":" start[pid]; break }
        }'
}

# fb_alive PROCESS...: the PIDs of the processes that still exist.
fb_alive() {
    fb_stat $(for fb_one; do echo "/proc/${fb_one%:*}/stat"; done) |
        awk -v all=" $* " 'index(all, " " $1 ":" $4 " ") { print $1 }'
}

fb_signal() { fb_name=$1; shift; kill "-$fb_name" $(fb_alive "$@") 2>/dev/null; true; }
fb_threads() { fb_stat $(for fb_one; do echo /proc/"${fb_one%:*}"/task/*/stat; done); }
fb_all_stopped() { ! fb_threads "$@" | grep -qv ' T '; }
fb_any_stopped() { fb_threads "$@" | grep -q ' T '; }
fb_gone() { [ -z "$(fb_threads $(fb_alive "$@"))" ] && ! fb_listens; }

# Prints the systemd service whose main process listens on the port. The control group alone is not
# enough: a store that was started by hand may be in the group of a service such as sshd.
fb_unit() {
    for fb_pid in $(fb_listeners); do
        fb_name=$(grep -o '[^/]*\.service' "/proc/$fb_pid/cgroup" | tail -n 1)
        [ "$fb_name" ] && fb_main=$(systemctl show -p MainPID "$fb_name" 2>/dev/null) &&
            [ "$fb_main" = "MainPID=$fb_pid" ] && echo "$fb_name" && return
    done
}

# fb_dependents UNIT: prints the active units that systemd stops together with UNIT.
fb_dependents() {
    fb_found=" $1 "
    while [ $# -gt 0 ]; do
        for fb_name in $(systemctl show -p RequiredBy -p BoundBy -p ConsistsOf -p RequisiteOf "$1" |
            sed 's/^[^=]*=//'); do
            case $fb_found in *" $fb_name "*) continue ;; esac
            fb_found="$fb_found$fb_name "
            systemctl is-active --quiet "$fb_name" && echo "$fb_name" && set -- "$@" "$fb_name"
        done
        shift
    done
}

# Wrappers such as su and sudo stop themselves when their child stops. Prints those wrappers.
fb_wrappers() {
    for fb_pid in $(fb_listeners); do
        set -- $(fb_stat "/proc/$fb_pid/stat")
        while set -- $(fb_stat "/proc/$3/stat") && [ "$2" = T ]; do echo "$1:$4"; done
    done
}

fb_continue() { fb_signal CONT "$@" $(fb_wrappers); }

# fb_pause SECONDS: prints the numbers of processes and threads, or nothing if none was running.
fb_pause() {
    fb_seconds=$1
    set -- $(fb_store)
    fb_all_stopped "$@" && return
    fb_arm pause "$fb_seconds" "fb_continue $*"
    fb_signal STOP "$@"
    fb_wait 5 fb_all_stopped "$@" || {
        fb_resume
        fb_fail "some threads kept running after SIGSTOP"
    }
    echo $# "$(fb_threads "$@" | wc -l)"
}

# Prints "early" if the store was no longer paused.
fb_resume() {
    set -- $(fb_store)
    fb_any_stopped "$@" || echo early
    fb_continue "$@"
    fb_disarm pause
}

# fb_down SIGNAL SECONDS START_CODE UNIT: prints the signal that ended the store and the number of
# processes, or nothing if the store was down. Stopping the unit overrides Restart=always.
fb_down() {
    fb_how=$1 fb_seconds=$2 fb_code=$3 fb_service=$4
    set -- $(fb_store)
    [ $# -gt 0 ] || return 0
    fb_arm start "$fb_seconds" "fb_listens || { $fb_code; }"
    if [ "$fb_how" = TERM ]; then
        if [ "$fb_service" ]; then systemctl stop --no-block "$fb_service"; else fb_signal TERM "$@"; fi
        fb_continue "$@"
        fb_wait 8 fb_gone "$@" || fb_how=KILL
    fi
    fb_stopped=$(fb_wrappers)
    fb_signal KILL "$@"
    fb_signal CONT $fb_stopped
    [ -z "$fb_service" ] || systemctl stop "$fb_service" || exit
    fb_disarm pause
    fb_wait 5 fb_gone "$@" ||
        fb_fail "port $fb_port is still open after SIGKILL; if systemd restarts the store, set \`unit\`"
    echo "$fb_how" $#
}

# fb_stop_container SIGNAL SECONDS ENGINE NAME: like fb_down. A stop by the engine overrides the
# container's restart policy.
fb_stop_container() {
    fb_how=$1 fb_seconds=$2 fb_engine=$3 fb_container=$4
    set -- $(fb_store)
    [ $# -gt 0 ] || return 0
    fb_arm start "$fb_seconds" "$fb_engine start $fb_container"
    if [ "$fb_how" = TERM ]; then
        fb_continue "$@"
        "$fb_engine" stop -t 8 "$fb_container" >/dev/null || exit
        [ "$("$fb_engine" inspect -f '{{.State.ExitCode}}' "$fb_container")" != 137 ] || fb_how=KILL
    else
        "$fb_engine" kill "$fb_container" >/dev/null || exit
    fi
    fb_disarm pause
    fb_wait 5 fb_gone "$@" || fb_fail "the store is still running after \`$fb_engine\` stopped it"
    echo "$fb_how" $#
}

# fb_up START_CODE: prints "early" if the store was already running.
fb_up() {
    if fb_listens; then echo early; else eval "$1" || exit; fi
    fb_disarm start
}

fb_detach() { (cd / && setsid "$@" </dev/null >/dev/null 2>&1 &); }

# Packets

fb_table() { nft list table inet faultbench 2>/dev/null; }
fb_own_table() { fb_table | grep -q "run_$fb_run"; }
fb_table_is_active() { fb_table | grep -q expires; }
fb_delete_table() { ! fb_own_table || nft delete table inet faultbench; }
fb_clear_rules() { fb_delete_table && fb_disarm rules; }

# fb_set_rules SECONDS RULES: the kernel ends the fault, and the timer removes the inactive table.
fb_set_rules() {
    fb_table_is_active && ! fb_own_table && fb_fail "another run is injecting faults"
    fb_earlier=$(fb_timers "$fb_run-rules")
    fb_arm rules "$1" fb_delete_table
    printf '%s\n' "$2" | nft -f - && fb_cancel $fb_earlier
}

# Prints facts about the host, one per line, without changing anything.
fb_survey() {
    echo user "$(id -u)"
    for fb_name in awk grep ip nft sed setsid ss timeout; do
        command -v $fb_name >/dev/null || echo missing $fb_name
    done
    echo identity "$(cat /proc/sys/kernel/random/boot_id)" "$(readlink /proc/self/ns/net)"
    ip -o address | awk '!/scope host/ { sub(/\/.*/, "", $4); print "address", $4 }'
    fb_sockets | awk '{ print "socket", $4 }'
    echo ssh-port "${SSH_CONNECTION##* }"
    ss -ltnpH | awk '/"(sshd|dropbear)"/ { sub(/.*:/, "", $4); print "ssh-port", $4 }'
    for fb_pid in $(fb_listeners); do echo program "$(cat "/proc/$fb_pid/comm")"; done
    set -- $(fb_store)
    for fb_one; do echo process "$fb_one"; done
    echo shell $$
    echo unit "$(fb_unit)"
    fb_any_stopped "$@" && echo stopped yes
    fb_own_table && echo own-table yes
    if fb_table_is_active || [ "$(fb_timers '[^:]*')" ]; then echo busy yes; fi
}
