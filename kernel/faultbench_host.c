// SPDX-License-Identifier: GPL-2.0
/*
 * The host's half of a fork. It is compiled against the C library, and runs on the process's first
 * stack, because all other stacks are in the guest's memory. It must not call malloc, which
 * allocates guest memory.
 */

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <faultbench.h>

/* The most text that /proc/self/maps may have. Untouched pages of the buffer cost nothing. */
#define MAPS_BYTES_MAX (16 << 20)
#define PAGE_BYTES 4096UL

/* A request for a copy. A socket comes with it, which becomes the copy's FAULTBENCH_CONTROL. */
struct request {
	unsigned int core;
	/* The copy's working directory. Its parent is a copy of this process's parent directory. */
	char directory[PATH_MAX];
};

static void __attribute__((noreturn)) give_up(const char *what)
{
	char line[128];
	int length = snprintf(line, sizeof(line), "the copy cannot %s: error %d\n", what, errno);

	_exit(write(2, line, length) < 0 ? 2 : 1);
}

void faultbench_make_private(void *start, unsigned long bytes)
{
	unsigned long first = ((unsigned long)start + PAGE_BYTES - 1) & -PAGE_BYTES;
	unsigned long length = ((unsigned long)start + bytes - first) & -PAGE_BYTES;

	if (mmap((void *)first, length, PROT_READ | PROT_WRITE,
		 MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) != MAP_FAILED)
		madvise((void *)first, length, MADV_HUGEPAGE);
}

/* Returns the socket that came with the request. Exits once faultbench has closed its end. */
static int receive(struct request *request)
{
	union {
		char bytes[CMSG_SPACE(sizeof(int))];
		struct cmsghdr header;
	} rights;
	struct iovec data = { request, sizeof(*request) - 1 };
	struct msghdr message = {
		.msg_iov = &data,
		.msg_iovlen = 1,
		.msg_control = &rights,
		.msg_controllen = sizeof(rights),
	};
	long length;
	int socket;

	memset(request, 0, sizeof(*request));
	do
		length = recvmsg(FAULTBENCH_CONTROL, &message, 0);
	while (length < 0 && errno == EINTR);
	if (length <= 0 || !CMSG_FIRSTHDR(&message))
		_exit(0);
	memcpy(&socket, CMSG_DATA(&rights.header), sizeof(socket));
	return socket;
}

/* Copies the pages that the guest has touched and not freed again. */
static void copy_used_pages(int memory, int copy)
{
	unsigned long used = 0, unused = 0;
	off_t at = 0, hole;

	while ((at = lseek(memory, at, SEEK_DATA)) >= 0) {
		for (hole = lseek(memory, at, SEEK_HOLE); at < hole;) {
			if (at >= unused) {
				used = unused;
				if (!faultbench_next_used(&used, &unused))
					return;
			} else if (at < used) {
				at = used;
			} else if (lseek(copy, at, SEEK_SET) < 0 ||
				   sendfile(copy, memory, &at, (hole < unused ? hole : unused) - at) <= 0) {
				give_up("copy the guest's memory");
			}
		}
	}
}

/* Puts a copy of the guest's memory in place of the original, at the same addresses. */
static void copy_memory(int memory)
{
	static char maps[MAPS_BYTES_MAX];
	int copy = memfd_create("guest", MFD_CLOEXEC), list;
	long size = 0, more;

	if (copy < 0 || ftruncate(copy, lseek(memory, 0, SEEK_END)))
		give_up("create its memory");
	copy_used_pages(memory, copy);
	list = open("/proc/self/maps", O_RDONLY);
	while ((more = read(list, maps + size, sizeof(maps) - 1 - size)) > 0)
		size += more;
	if (more < 0 || size == sizeof(maps) - 1 || dup3(copy, memory, O_CLOEXEC) < 0)
		give_up("list its mappings");
	maps[size] = 0;
	close(list);
	close(copy);
	for (char *line = strtok(maps, "\n"); line; line = strtok(NULL, "\n")) {
		/* START-END rwxs OFFSET DEVICE INODE NAME */
		char *rest;
		unsigned long start = strtoul(line, &rest, 16), end = strtoul(rest + 1, &rest, 16);
		int access = (rest[1] == 'r' ? PROT_READ : 0) | (rest[2] == 'w' ? PROT_WRITE : 0) |
			     (rest[3] == 'x' ? PROT_EXEC : 0);

		if (strstr(rest, "/memfd:guest") &&
		    mmap((void *)start, end - start, access, MAP_SHARED | MAP_FIXED, memory,
			 strtoul(rest + 6, NULL, 16)) == MAP_FAILED)
			give_up("map its memory");
	}
}

/* If the descriptor's file is below `old`, replaces it by the same file below `..`. */
static void move_file(int links, const char *number, const char *old)
{
	static char path[PATH_MAX + 2];
	int fd = atoi(number), length = strlen(old), moved;
	long size = readlinkat(links, number, path + 2, PATH_MAX - 1);
	char *rest = path + 2 + length;

	if (size <= length || memcmp(path + 2, old, length) || *rest != '/')
		return;
	path[2 + size] = 0;
	memcpy(rest - 2, "..", 2);
	moved = open(rest - 2, fcntl(fd, F_GETFL));
	if (moved < 0 || lseek(moved, lseek(fd, 0, SEEK_CUR), SEEK_SET) < 0 || dup2(moved, fd) < 0)
		give_up("open its own files");
	close(moved);
}

/* The guest reaches its run's directory through the working directory, and through open files. */
static void move_to(const char *directory)
{
	static char old[PATH_MAX], entries[1 << 15];
	int links = open("/proc/self/fd", O_RDONLY | O_DIRECTORY);
	long size;

	if (links < 0 || !getcwd(old, sizeof(old)) || chdir(directory))
		give_up("enter its directory");
	*strrchr(old, '/') = 0;
	while ((size = syscall(SYS_getdents64, links, entries, sizeof(entries))) > 0)
		for (long at = 0; at < size; at += ((struct dirent64 *)(entries + at))->d_reclen)
			move_file(links, ((struct dirent64 *)(entries + at))->d_name, old);
	close(links);
}

void faultbench_serve_forks(void *memory)
{
	static struct request request;
	const int parent = getppid();
	cpu_set_t core;

	for (;;) {
		int socket = receive(&request);
		/* The copy is faultbench's child, so this guest never sees it, and may end before it. */
		int pid = syscall(SYS_clone, CLONE_PARENT | SIGCHLD, 0, 0, 0, 0);

		if (!pid) {
			dup2(socket, FAULTBENCH_CONTROL);
			close(socket);
			break;
		}
		close(socket);
		send(FAULTBENCH_CONTROL, &pid, sizeof(pid), MSG_NOSIGNAL);
	}
	/* A kernel that panics signals its whole process group. */
	setsid();
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
		_exit(1);
	CPU_ZERO(&core);
	CPU_SET(request.core, &core);
	/* The function of this name is the kernel's own. */
	syscall(SYS_sched_setaffinity, 0, sizeof(core), &core);
	move_to(request.directory);
	copy_memory(*(int *)memory);
}
