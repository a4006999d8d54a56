// SPDX-License-Identifier: GPL-2.0
/* Makes user-mode Linux deterministic. README.md describes each change. */

#include <linux/hrtimer.h>
#include <linux/mm.h>
#include <linux/prandom.h>
#include <linux/prctl.h>
#include <linux/ptrace.h>
#include <linux/sched.h>
#include <linux/time-internal.h>
#include <linux/uaccess.h>
#include <asm/unistd.h>
#include <faultbench.h>
#include <init.h>

/* faultbench looks for this text in the kernel's file. Change it with the calls or the files. */
#define PROTOCOL "faultbench-guest-2."
/* A system call takes a random time between this minimum and three times as much. */
#define SYSCALL_NS_MIN 1024
/* After this many calls without an idle moment, calls are slower, so that retry loops end sooner. */
#define BUSY_CALLS 2048
#define BUSY_FACTOR 8
/* sched_yield(2) sleeps, so that the thread that the caller is waiting for can run. */
#define YIELD_NS 50000
/* After this many free system calls in a row, the next one takes time. */
#define FREE_CALLS_MAX 4096
/* A thread is suspended once this many alarms in a row find it computing. */
#define ALARMS_MAX 5
/* The first suspension lasts a millisecond. Each further one is twice as long, up to a second. */
#define DOUBLINGS_MAX 10

static struct rnd_state entropy, durations;
static struct faultbench_clock *clock;
static unsigned long calls_since_idle;

void faultbench_seed(unsigned long seed)
{
	prandom_seed_state(&entropy, seed * GOLDEN_RATIO_64);
	prandom_seed_state(&durations, ~seed * GOLDEN_RATIO_64);
}

static int __init set_seed(char *text, int *add)
{
	faultbench_seed(simple_strtoull(text, NULL, 10));
	*add = 0;
	return 0;
}

__uml_setup("faultbench-seed=", set_seed,
	    "faultbench-seed=<number>\n    The source of all randomness. " PROTOCOL "\n\n");

long faultbench_random(void *buffer, unsigned long bytes)
{
	prandom_bytes_state(&entropy, buffer, bytes);
	return bytes;
}

static int __init faultbench_init(void)
{
	clock = (void *)get_zeroed_page(GFP_KERNEL);
	/*
	 * Guest programs inherit the RDTSC trap. The kernel's process traps the same instructions as
	 * they do, because switching between processes with different traps is slow.
	 */
	if (!clock || faultbench_syscall(FB_SYS_PRCTL, PR_SET_TSC, PR_TSC_SIGSEGV, 0))
		panic("the host does not allow trapping the time stamp counter");
	faultbench_trap_cpuid(1);
	return 0;
}
late_initcall(faultbench_init);

int faultbench_map_clock(struct mm_struct *mm, unsigned long vdso)
{
	static struct page *no_pages[1];
	static const struct vm_special_mapping mapping = { .name = "[vvar]", .pages = no_pages };
	unsigned long access = VM_READ | VM_MAYREAD | VM_WRITE | VM_MAYWRITE;
	struct vm_area_struct *area;

	area = _install_special_mapping(mm, vdso - PAGE_SIZE, PAGE_SIZE,
					access | VM_SHARED | VM_MAYSHARE, &mapping);
	if (IS_ERR(area))
		return PTR_ERR(area);
	return remap_pfn_range(area, area->vm_start, __pa(clock) >> PAGE_SHIFT, PAGE_SIZE,
			       PAGE_SHARED);
}

void faultbench_before_user(void)
{
	clock->monotonic_ns = ktime_get_ns();
	clock->wall_ns = ktime_get_real_ns();
}

static void spend(unsigned long ns)
{
	ns += clock->reads * FAULTBENCH_READ_NS;
	clock->reads = 0;
	if (ns)
		time_travel_ndelay(ns);
}

static void suspend(ktime_t ns)
{
	set_current_state(TASK_INTERRUPTIBLE);
	schedule_hrtimeout(&ns, HRTIMER_MODE_REL);
}

/* The number of these calls depends on PATH, file locations and memory layout. */
static bool is_free(int number)
{
	switch (number) {
	case __NR_access: case __NR_faccessat: case __NR_faccessat2: case __NR_execve:
	case __NR_stat: case __NR_lstat: case __NR_fstat: case __NR_newfstatat: case __NR_statx:
	case __NR_open: case __NR_openat: case __NR_readlink: case __NR_getdents64:
	case __NR_brk: case __NR_mmap: case __NR_mremap: case __NR_munmap:
	case __NR_mprotect: case __NR_madvise:
		return true;
	}
	return false;
}

void faultbench_idle(void)
{
	calls_since_idle = 0;
}

void faultbench_charge_syscall(int number)
{
	static int free_calls;
	unsigned long ns;

	if (is_free(number) && ++free_calls < FREE_CALLS_MAX)
		return;
	spend(free_calls < FREE_CALLS_MAX ? 0 : FREE_CALLS_MAX * SYSCALL_NS_MIN);
	free_calls = 0;
	ns = SYSCALL_NS_MIN + prandom_u32_state(&durations) % (2 * SYSCALL_NS_MIN);
	spend(++calls_since_idle > BUSY_CALLS ? BUSY_FACTOR * ns : ns);
	if (number == __NR_sched_yield)
		suspend(YIELD_NS);
}

/* Hides the hardware random number generator and the identity of the host's core. */
static void emulate_cpuid(struct uml_pt_regs *regs)
{
	const u32 leaf = UPT_AX(regs), subleaf = UPT_CX(regs);
	u32 a = leaf, b, c = subleaf, d;

	faultbench_trap_cpuid(0);
	asm volatile("cpuid" : "+a"(a), "=b"(b), "+c"(c), "=d"(d));
	faultbench_trap_cpuid(1);
	if (leaf == 1) {
		b &= ~GENMASK(31, 24); /* APIC id */
		c &= ~BIT(30); /* RDRAND */
	} else if (leaf == 7 && subleaf == 0) {
		b &= ~BIT(18); /* RDSEED */
		c &= ~BIT(22); /* RDPID */
	} else if (leaf == 0xb || leaf == 0x1f) {
		d = 0; /* x2APIC id */
	}
	UPT_AX(regs) = a;
	UPT_BX(regs) = b;
	UPT_CX(regs) = c;
	UPT_DX(regs) = d;
}

/* The time stamp counter runs at 1 GHz. */
static void emulate_rdtsc(struct uml_pt_regs *regs)
{
	u64 ns;

	spend(FAULTBENCH_READ_NS);
	ns = ktime_get_ns();
	UPT_AX(regs) = lower_32_bits(ns);
	UPT_DX(regs) = upper_32_bits(ns);
}

/* Steps over the next instruction if its machine code is `code`. */
static bool skip(struct uml_pt_regs *regs, const char *code)
{
	size_t length = strlen(code);
	char next[4];

	if (length > sizeof(next) || copy_from_user(next, (void __user *)UPT_IP(regs), length) ||
	    memcmp(next, code, length))
		return false;
	UPT_IP(regs) += length;
	return true;
}

static bool emulate(struct uml_pt_regs *regs)
{
	if (skip(regs, "\x0f\x31")) {
		emulate_rdtsc(regs);
	} else if (skip(regs, "\x0f\x01\xf9")) { /* RDTSCP also returns the core's number. */
		emulate_rdtsc(regs);
		UPT_CX(regs) = 0;
	} else if (skip(regs, "\x0f\xa2")) {
		emulate_cpuid(regs);
	} else {
		return false;
	}
	return true;
}

/*
 * Called whenever a host signal stops a guest thread. Returns the signal for the kernel to handle.
 * For SIGALRM the kernel only reschedules, and for 0 it resumes the thread immediately.
 */
int faultbench_after_user(struct uml_pt_regs *regs, int signal, int *alarms)
{
	if (signal == SIGSEGV && SEGV_IS_FIXABLE(UPT_FAULTINFO(regs)) &&
	    faultbench_map_again(FAULT_ADDRESS(*UPT_FAULTINFO(regs))))
		return 0;
	if (signal != SIGALRM) {
		faultbench_count_trap(signal == SIGSYS);
		*alarms = 0;
		if (signal == SIGSEGV && !SEGV_IS_FIXABLE(UPT_FAULTINFO(regs)) && emulate(regs))
			return SIGALRM;
		return signal;
	}
	/* Alarms arrive at unpredictable moments, so an ordinary alarm must have no effect. */
	if (++*alarms < ALARMS_MAX)
		return 0;
	pr_err("faultbench: preempted %s\n", current->comm);
	suspend(NSEC_PER_MSEC << min(*alarms - ALARMS_MAX, DOUBLINGS_MAX));
	return SIGALRM;
}
