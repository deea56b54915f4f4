/* Preloaded, it lets CLOCK_BOOTTIME of a process run fast for TURN_S seconds, then as slow for as long, and so on.
 * DRIFT_PPM says by how much; a negative one has the turns the other way round. Both are given to the compiler, and
 * RECORD, the file that gets a line for each second in which the process asks: the true time and what it was told, in
 * nanoseconds.
 *
 * The daemon calls the kernel's vDSO without the C library, so libfaketime does not reach it, and a time namespace has
 * offsets but no rates. So the vDSO's function itself is made to jump here, in this process's own copy of the page.
 *
 * The other clocks stay true: the kernel is given deadlines by CLOCK_MONOTONIC, and would keep them by its own. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef __x86_64__
#error "the jump is written for x86-64"
#endif

#define SECOND 1000000000LL
#define TURN (TURN_S * SECOND)

static int record = -1;
static long long recorded_s;

static int drifting(clockid_t clock, struct timespec *time)
{
	if (syscall(SYS_clock_gettime, clock, time) != 0)
		return -errno;
	if (clock != CLOCK_BOOTTIME)
		return 0;
	long long truth = time->tv_sec * SECOND + time->tv_nsec;
	long long phase = truth % (2 * TURN);
	long long told = truth + (phase < TURN ? phase : 2 * TURN - phase) * DRIFT_PPM / 1000000;
	if (__atomic_exchange_n(&recorded_s, time->tv_sec, __ATOMIC_RELAXED) < time->tv_sec)
		dprintf(record, "%lld %lld\n", truth, told);
	time->tv_sec = told / SECOND;
	time->tv_nsec = told % SECOND;
	return 0;
}

/* Where this fails the process goes on with the true clock, and the record stays empty. */
__attribute__((constructor)) static void begin(void)
{
	void *vdso = dlopen("linux-vdso.so.1", RTLD_LAZY | RTLD_NOLOAD);
	void *entry = vdso ? dlsym(vdso, "__vdso_clock_gettime") : NULL;
	void *target = drifting;
	/* movabs $target, %rax; jmp *%rax */
	unsigned char jump[12] = {0x48, 0xb8, [10] = 0xff, 0xe0};
	memcpy(jump + 2, &target, sizeof target);
	record = open(RECORD, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
	/* As a debugger does it: the page may be sealed against mprotect. */
	int memory = open("/proc/self/mem", O_WRONLY | O_CLOEXEC);
	if (!entry || pwrite(memory, jump, sizeof jump, (off_t)(uintptr_t)entry) != sizeof jump)
		fputs("drifting-clock: the vDSO cannot be changed\n", stderr);
	close(memory);
}
