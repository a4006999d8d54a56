// SPDX-License-Identifier: GPL-2.0
/*
 * The system call through which faultbench in the guest asks the kernel for help. It takes no
 * virtual time and lets no other thread run, so it has no effect on the history.
 */

#include <linux/fs_struct.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/uaccess.h>
#include <faultbench.h>
#include <os.h>

/* The first argument of the call. The others are a buffer and its size, or numbers. */
enum request {
	READ_STEPS, SEND, RECEIVE, RESEED, DUMP_CORE, TRACE_FILES,
	ADD_PORT, OPEN_SHORTCUT, CLOSE_SHORTCUTS,
};

static char buffer[FAULTBENCH_MESSAGE_BYTES_MAX];

static long to_program(unsigned long address, long length)
{
	return length > 0 && copy_to_user((void __user *)address, buffer, length) ? -EFAULT : length;
}

/* If the file ends, the guest stops for good. Only its copies go on, each with a longer file. */
static long read_steps(unsigned long size)
{
	static unsigned long long offset;
	static int file = -1;
	long length;

	if (file < 0)
		file = os_open_file("steps", of_read(OPENFLAGS()), 0);
	while (!(length = os_pread_file(file, buffer, size, offset))) {
		os_write_file(FAULTBENCH_CONTROL, "stopped", 7);
		faultbench_fork();
		os_write_file(FAULTBENCH_CONTROL, "forked", 6);
		faultbench_skip_wait();
	}
	offset += max(length, 0L);
	return length;
}

/* Ends a process with a core dump, whatever its signal handlers, limits and root directory. */
static long dump_core(pid_t pid)
{
	struct task_struct *task = find_task_by_vpid(pid);

	if (!task || !task->mm || !task->fs)
		return -ESRCH;
	task->signal->rlim[RLIMIT_CORE].rlim_cur = RLIM_INFINITY;
	task->sighand->action[SIGABRT - 1].sa.sa_handler = SIG_DFL;
	sigdelset(&task->blocked, SIGABRT);
	set_fs_root(task->fs, &current->fs->root);
	return send_sig(SIGABRT, task, 1) ?: send_sig(SIGCONT, task, 1);
}

long faultbench_call(unsigned long request, unsigned long argument, unsigned long second)
{
	const unsigned long size = min(second, sizeof(buffer));
	long length;

	switch (request) {
	case READ_STEPS:
		return to_program(argument, read_steps(size));
	case SEND:
		if (copy_from_user(buffer, (void __user *)argument, size))
			return -EFAULT;
		return os_write_file(FAULTBENCH_CONTROL, buffer, size);
	case RECEIVE:
		do
			length = os_read_file(FAULTBENCH_CONTROL, buffer, size);
		while (length == -EINTR);
		return to_program(argument, length);
	case RESEED:
		faultbench_seed(argument);
		return 0;
	case DUMP_CORE:
		return dump_core(argument);
	case TRACE_FILES:
		return faultbench_trace_files(argument);
	case ADD_PORT:
		return faultbench_add_port(argument, second);
	case OPEN_SHORTCUT:
		return faultbench_open_shortcut(argument, second);
	case CLOSE_SHORTCUTS:
		faultbench_close_shortcuts();
		return 0;
	}
	return -EINVAL;
}
