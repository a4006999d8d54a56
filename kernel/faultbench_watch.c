// SPDX-License-Identifier: GPL-2.0
/*
 * Watches the guest's programs from outside virtual time: what each costs the host, and what each
 * does to its files. The results go to files in the kernel's working directory.
 */

#include <linux/fcntl.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/inetdevice.h>
#include <linux/nsproxy.h>
#include <linux/ptrace.h>
#include <linux/sched.h>
#include <linux/uaccess.h>
#include <asm/unistd.h>
#include <faultbench.h>
#include <init.h>
#include <os.h>

/* The programs after this many share the last entry. */
#define PROGRAMS_MAX 128
#define PATH_BYTES_MAX 512

static struct program {
	char name[TASK_COMM_LEN];
	unsigned long ns, calls, other_traps;
} programs[PROGRAMS_MAX] = { [PROGRAMS_MAX - 1].name = "others" }, *running = programs;

static unsigned long running_since_ns;
static int trace = -1;

/* The C library would read the time stamp counter, which traps. */
static unsigned long host_ns(void)
{
	long time[2];

	faultbench_syscall(FB_SYS_CLOCK_GETTIME, CLOCK_MONOTONIC, (long)time, 0);
	return time[0] * NSEC_PER_SEC + time[1];
}

void faultbench_skip_wait(void)
{
	running_since_ns = host_ns();
}

void faultbench_count_trap(int is_call)
{
	const char *name = current->group_leader->comm;

	if (strcmp(running->name, name)) {
		const unsigned long now = host_ns();

		running->ns += running_since_ns ? now - running_since_ns : 0;
		running_since_ns = now;
		running = programs;
		while (running < programs + PROGRAMS_MAX - 1 && *running->name && strcmp(running->name, name))
			running++;
		if (!*running->name)
			strscpy(running->name, name);
	}
	*(is_call ? &running->calls : &running->other_traps) += 1;
}

static int create(const char *name)
{
	return os_open_file(name, of_create(of_write(OPENFLAGS())), 0644);
}

static __printf(2, 3) void print(int file, const char *format, ...)
{
	static char line[2 * PATH_BYTES_MAX];
	va_list arguments;

	va_start(arguments, format);
	os_write_file(file, line, vscnprintf(line, sizeof(line), format, arguments));
	va_end(arguments);
}

static void save_programs(void)
{
	const int file = create("programs");

	for (struct program *it = programs; it < programs + PROGRAMS_MAX; it++)
		if (it->calls)
			print(file, "%lu %lu %lu %s\n", it->ns, it->calls, it->other_traps, it->name);
}
__uml_exitcall(save_programs);

long faultbench_trace_files(int is_wanted)
{
	if (!is_wanted)
		return 0;
	trace = create("file-operations");
	return min(trace, 0);
}

/* The caller's IP address, which tells its node. */
static __be32 own_address(void)
{
	struct net_device *device;
	__be32 address = 0;

	guard(rcu)();
	for_each_netdev_rcu(current->nsproxy->net_ns, device)
		if (!address && !(device->flags & IFF_LOOPBACK))
			address = inet_select_addr(device, 0, RT_SCOPE_UNIVERSE);
	return address;
}

/* Returns NULL for anything but a file or a directory. */
static const char *path_of(unsigned int fd, char *buffer)
{
	CLASS(fd, it)(fd);

	if (fd_empty(it) || !(d_is_reg(fd_file(it)->f_path.dentry) || d_is_dir(fd_file(it)->f_path.dentry)))
		return NULL;
	return d_path(&fd_file(it)->f_path, buffer, PATH_BYTES_MAX);
}

static const char *named(unsigned long address, char *buffer)
{
	return strncpy_from_user(buffer, (char __user *)address, PATH_BYTES_MAX - 1) > 0 ? buffer : NULL;
}

void faultbench_trace_call(int number, struct uml_pt_regs *regs)
{
	const unsigned long a = UPT_SYSCALL_ARG1(regs), b = UPT_SYSCALL_ARG2(regs);
	const char *operation, *path;
	char buffer[PATH_BYTES_MAX] = "";
	__be32 address;

	if (trace < 0)
		return;
	switch (number) {
	case __NR_write: case __NR_writev: case __NR_pwrite64: case __NR_pwritev: case __NR_pwritev2:
		operation = "write", path = a > 2 ? path_of(a, buffer) : NULL;
		break;
	case __NR_fsync: case __NR_fdatasync:
		operation = "sync", path = path_of(a, buffer);
		break;
	case __NR_ftruncate:
		operation = "truncate", path = path_of(a, buffer);
		break;
	case __NR_open:
		operation = "create", path = b & O_CREAT ? named(a, buffer) : NULL;
		break;
	case __NR_openat:
		operation = "create", path = UPT_SYSCALL_ARG3(regs) & O_CREAT ? named(b, buffer) : NULL;
		break;
	case __NR_rename: case __NR_renameat: case __NR_renameat2:
		operation = "rename", path = named(number == __NR_rename ? a : b, buffer);
		break;
	case __NR_unlink: case __NR_unlinkat:
		operation = "remove", path = named(number == __NR_unlink ? a : b, buffer);
		break;
	default:
		return;
	}
	if (IS_ERR_OR_NULL(path))
		return;
	address = own_address();
	/* A path can contain any byte but zero. */
	print(trace, "%llu %pI4 %s %s%c", ktime_get_real_ns(), &address, operation, path, 0);
}
