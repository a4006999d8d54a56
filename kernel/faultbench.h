/* SPDX-License-Identifier: GPL-2.0 */
/* Shared by the kernel, its vDSO, and the host process that runs each guest program. */
#ifndef FAULTBENCH_H
#define FAULTBENCH_H

struct mm_struct;
struct sk_buff;
struct uml_pt_regs;
struct vm_area_struct;

long faultbench_random(void *buffer, unsigned long bytes);
void faultbench_before_user(void);
int faultbench_after_user(struct uml_pt_regs *regs, int signal, int *alarms);
void faultbench_charge_syscall(int number);
void faultbench_idle(void);
int faultbench_map_clock(struct mm_struct *mm, unsigned long vdso);
void faultbench_seed(unsigned long seed);

/* The number of faultbench's own system call, and the socket to faultbench on the host. */
#define FAULTBENCH_CALL 0xfb00
#define FAULTBENCH_CONTROL 3
#define FAULTBENCH_MESSAGE_BYTES_MAX 16384
long faultbench_call(unsigned long request, unsigned long argument, unsigned long second);

/* Makes copies of the guest for as long as the host asks for them. Returns only in a copy. */
void faultbench_fork(void);
void faultbench_serve_forks(void *memory);
/* Finds the first range of physical memory at or after `from` that is not free. */
int faultbench_next_used(unsigned long *from, unsigned long *to);
/* Takes memory that no guest program maps out of the memfd, so that copies share it. */
void faultbench_make_private(void *start, unsigned long bytes);
/* Handles a page fault that only a copy has, and returns whether this was one. */
int faultbench_map_again(unsigned long address);

/* A packet on an open shortcut goes from one TUN device to another, without passing the fabric. */
long faultbench_add_port(unsigned int fd, unsigned int address);
long faultbench_open_shortcut(unsigned int from, unsigned int to);
void faultbench_close_shortcuts(void);
int faultbench_take_shortcut(struct sk_buff *packet);
/* Called after a page fault. */
void faultbench_fault_ahead(struct vm_area_struct *area, unsigned long address);
/* Lets a thread that polls sleep on while other threads are busy. */
void faultbench_after_sleep(long long ns);

void faultbench_count_trap(int is_call);
/* Leaves the time since the last trap out of the programs' costs. */
void faultbench_skip_wait(void);
long faultbench_trace_files(int is_wanted);
void faultbench_trace_call(int number, struct uml_pt_regs *regs);

/* The page below the vDSO. Programs read the time from this page without a system call. */
struct faultbench_clock {
	unsigned long monotonic_ns;
	unsigned long wall_ns;
	/* Reads since the last system call. Each read advances the clock by FAULTBENCH_READ_NS. */
	unsigned long reads;
};

#define FAULTBENCH_READ_NS 256
/* After this many reads, the vDSO enters the kernel so that timers can fire. */
#define FAULTBENCH_READS_MAX 256
/* The host interrupts a program each time the program has used this much CPU time. */
#define FAULTBENCH_ALARM_NS 250000000

/* These numbers are fixed by the x86-64 ABI. Kernel and libc headers cannot be mixed here. */
enum {
	FB_SYS_GETPID = 39,
	FB_SYS_PRCTL = 157,
	FB_SYS_ARCH_PRCTL = 158,
	FB_SYS_TIMER_CREATE = 222,
	FB_SYS_TIMER_SETTIME = 223,
	FB_SYS_CLOCK_GETTIME = 228,
	FB_SYS_MEMFD_CREATE = 319,
	FB_ARCH_SET_CPUID = 0x1012,
	FB_CLOCK_PROCESS_CPUTIME = 2,
	FB_MFD_CLOEXEC = 1,
	/* Bit sets of clock ids: REALTIME and its COARSE form; the MONOTONIC forms and BOOTTIME. */
	FB_WALL_CLOCKS = 1 << 0 | 1 << 5,
	FB_MONOTONIC_CLOCKS = 1 << 1 | 1 << 4 | 1 << 6 | 1 << 7,
};

static inline long faultbench_syscall(long number, long first, long second, long third)
{
	register long fourth __asm__("r10") = 0;

	__asm__ volatile("syscall"
			 : "+a"(number)
			 : "D"(first), "S"(second), "d"(third), "r"(fourth)
			 : "rcx", "r11", "memory");
	return number;
}

/* Does nothing on a processor that cannot trap CPUID. */
static inline void faultbench_trap_cpuid(int trap)
{
	faultbench_syscall(FB_SYS_ARCH_PRCTL, FB_ARCH_SET_CPUID, !trap, 0);
}

/* Runs in each new host process. A timer without a `struct sigevent` sends SIGALRM. */
static inline void faultbench_prepare_process(void)
{
	long period[4] = { 0, FAULTBENCH_ALARM_NS, 0, FAULTBENCH_ALARM_NS };
	int timer = 0;

	faultbench_trap_cpuid(1);
	if (!faultbench_syscall(FB_SYS_TIMER_CREATE, FB_CLOCK_PROCESS_CPUTIME, 0, (long)&timer))
		faultbench_syscall(FB_SYS_TIMER_SETTIME, timer, 0, (long)period);
}

/* Runs in the vDSO. Stores seconds and their fraction; returns 0 for a clock that it lacks. */
static inline int faultbench_read_clock(unsigned int id, void *time, long fraction_ns)
{
	volatile struct faultbench_clock *clock;
	unsigned long here, ns;

	if (!time || id > 31 || !((FB_WALL_CLOCKS | FB_MONOTONIC_CLOCKS) >> id & 1))
		return 0;
	__asm__("lea 0(%%rip), %0" : "=r"(here));
	clock = (void *)((here & ~4095UL) - 4096);
	if (clock->reads >= FAULTBENCH_READS_MAX)
		faultbench_syscall(FB_SYS_GETPID, 0, 0, 0);
	ns = __atomic_add_fetch(&clock->reads, 1, __ATOMIC_RELAXED) * FAULTBENCH_READ_NS;
	ns += FB_WALL_CLOCKS >> id & 1 ? clock->wall_ns : clock->monotonic_ns;
	((long *)time)[0] = ns / 1000000000;
	((long *)time)[1] = ns % 1000000000 / fraction_ns;
	return 1;
}

#endif
