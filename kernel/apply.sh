#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0
# Applies the changes in README.md to the Linux tree in the current directory.
set -euo pipefail
here=$(dirname "$(realpath "$0")")

# edit FILE SED-SCRIPT: fails unless the script changes the file.
edit() {
    sed -E -i.before "$2" "$1"
    if cmp -s "$1" "$1.before"; then
        echo "cannot apply '$2' to $1: this version of Linux is not supported; see kernel/README.md" >&2
        exit 1
    fi
    if [[ $2 == *faultbench_* ]]; then sed -i '1i #include <faultbench.h>' "$1"; fi
}

# prepend FILE FUNCTION CODE: inserts code at the start of a function.
prepend() { edit "$1" "/^[a-z].*[ *]$2\(.*[^;]\$/,/^\{/ s|^\{|{ $3|"; }

cp "$here/faultbench.h" arch/um/include/shared/
cp "$here"/faultbench{,_calls,_fork,_speed,_watch}.c arch/um/kernel/
echo obj-y += faultbench{,_calls,_fork,_speed,_watch}.o >>arch/um/kernel/Makefile
cp "$here/faultbench_host.c" arch/um/os-Linux/
sed -E -i 's/^(obj-y =|USER_OBJS :=) /&faultbench_host.o /' arch/um/os-Linux/Makefile

# Randomness comes from the seed alone.
prepend arch/um/os-Linux/util.c os_getrandom 'return faultbench_random(buf, len);'
prepend drivers/char/random.c _mix_pool_bytes 'return;'
prepend drivers/char/random.c add_interrupt_randomness 'return;'

# Only faultbench.c charges time, and the scheduler sees that time exactly.
edit arch/um/kernel/skas/syscall.c '/^\ssyscall = /a faultbench_charge_syscall(syscall);'
edit arch/um/kernel/skas/syscall.c 's/IS_ERR_VALUE\(ret\)/false/'
prepend arch/um/kernel/time.c timer_read 'return time_travel_time / TIMER_MULTIPLIER;'
prepend arch/um/kernel/time.c sched_clock 'return time_travel_time;'
prepend arch/um/kernel/time.c time_travel_sleep 'faultbench_idle();'

# The guest's controller has a system call of its own, and can have file operations traced.
edit arch/um/kernel/skas/syscall.c '/^\ssyscall = /a if (syscall == FAULTBENCH_CALL) {\
PT_REGS_SET_SYSCALL_RETURN(regs, faultbench_call(UPT_SYSCALL_ARG1(r), UPT_SYSCALL_ARG2(r), UPT_SYSCALL_ARG3(r)));\
goto out; }\
faultbench_trace_call(syscall, r);'

# A fork needs all address spaces. It does not copy the kernel's table of pages.
edit arch/um/kernel/skas/mmu.c 's/^static (struct list_head mm_list;)/\1/; s/\bmm_list\b/faultbench_address_spaces/g'
edit mm/mm_init.c '/^\spgdat->node_mem_map = map/i faultbench_make_private(map, size);'

# Fewer traps: for packets on healthy links, for fresh memory, and for threads that poll.
edit drivers/net/tun.c '/^\sif \(ptr_ring_produce\(&tfile->tx_ring, skb/i \
if (__ptr_ring_empty(&tfile->tx_ring) && faultbench_take_shortcut(skb)) { rcu_read_unlock(); return NETDEV_TX_OK; }'
edit arch/um/kernel/trap.c '/^\s\} while \(!pte_present/a faultbench_fault_ahead(vma, address);'
edit arch/um/kernel/skas/stub.c 's/MAP_SHARED \| MAP_FIXED/& | MAP_POPULATE/'
edit kernel/time/hrtimer.c '/^\sret = do_nanosleep\(&t, mode\);/a \
if (!ret && mode == HRTIMER_MODE_REL) faultbench_after_sleep(rqtp);'

# Trapped instructions and endless loops.
loop=arch/um/os-Linux/skas/process.c
prepend $loop userspace 'int alarms = 0;'
edit $loop '/current_mm_sync\(/a faultbench_before_user();'
edit $loop '/UPT_SYSCALL_NR.* = -1/a sig = faultbench_after_user(regs, sig, &alarms);'
prepend arch/um/kernel/skas/stub_exe.c real_init 'faultbench_prepare_process();'

# Reading the clock needs no system call. The vDSO is linked at address 0, as on real hardware.
vdso=arch/x86/um/vdso
prepend $vdso/um_vdso.c __vdso_clock_gettime 'if (faultbench_read_clock(clock, ts, 1)) return 0;'
prepend $vdso/um_vdso.c __vdso_gettimeofday \
    'if (faultbench_read_clock(CLOCK_REALTIME, tz ? NULL : tv, 1000)) return 0;'
edit $vdso/vma.c '/mmap_write_unlock/i if (faultbench_map_clock(mm, um_vdso_addr)) vma = ERR_PTR(-ENOMEM);'
edit $vdso/vdso.lds.S 's/(define VDSO_PRELINK).*/\1 0/'

# Seccomp traps report the caller's address and call number, as on real hardware.
for file in kernel/seccomp.c kernel/signal.c; do
    edit $file 's/KSTK_EIP\(\w+\)/instruction_pointer(current_pt_regs())/'
done
edit kernel/seccomp.c 's/syscall_rollback\(.*/PT_REGS_AX(current_pt_regs()) = this_syscall;/'

# The guest's memory does not need /dev/shm, which is small in containers.
prepend arch/um/os-Linux/mem.c make_tempfile \
    'return faultbench_syscall(FB_SYS_MEMFD_CREATE, (long)"guest", FB_MFD_CLOEXEC, 0);'

# Debuggers cannot parse this register set as user-mode Linux lays it out, and then refuse the core.
edit arch/x86/um/ptrace.c '/X86_XSTATE\)?,$/d'

# Host files belong to root in the guest, whoever started it. The host still checks each access.
edit fs/hostfs/hostfs_kern.c '/i_[ug]id_write/ s/st->[ug]id/0/'

# Messages go to standard error for the whole run, so that no console is needed.
prepend arch/um/drivers/stderr_console.c unregister_stderr 'return 0;'
