// Replacements for the vDSO's clock functions. This code is copied to SHIM in every process with a
// fake clock. The clock page (clock/page.rs) is mapped directly before it. The steps are those of
// the shim for x86-64, whose comments give the reasons.
//
// Register use follows the AAPCS64. The code refers to no outside addresses except the clock page
// and the entries of the table below.

.pushsection .text.faultbench_clock_shim, "ax", @progbits
.balign 64
.globl faultbench_clock_shim
faultbench_clock_shim:
.Lshim:

// Filled in for each process: the location of its real vDSO and clock functions (clock/image.rs).
.Ltrue_vdso:            .quad 0
.Ltrue_vdso_length:     .quad 0
.Ltrue_clock_gettime:   .quad 0
.Ltrue_gettimeofday:    .quad 0

// The kernel's struct sigaction for SIGSYS: handler, flags, restorer, signals to block.
.globl faultbench_clock_sigaction
faultbench_clock_sigaction:
    .quad {SHIM} + (.Lsigsys - .Lshim)
    .quad {SA_FLAGS}
    .quad {SHIM} + (.Lsigreturn - .Lshim)
    .quad {SA_MASK}

.Lns_per_s:             .quad 1000000000

// ---- vDSO entry points ----

// The vDSO has no time(2) here, so nothing refers to this symbol's code.
.globl faultbench_clock_time
faultbench_clock_time:
    udf     #0

// int clock_gettime(clockid_t w0, struct timespec *x1)
.balign 64
.globl faultbench_clock_gettime
faultbench_clock_gettime:
.Lclock_gettime:
    ldr     x16, .Ltrue_clock_gettime
    cmp     w0, #{CLOCK_TAI}
    b.hi    2f
    mov     w9, #{WALL_CLOCKS}
    lsr     w9, w9, w0
    tbnz    w9, #0, 3f
2:  br      x16
3:  stp     x29, x30, [sp, #-32]!
    mov     x29, sp
    str     x1, [sp, #16]
    blr     x16
    cbnz    w0, 4f
    ldr     x1, [sp, #16]
    bl      .Lto_node
4:  ldp     x29, x30, [sp], #32
    ret

// int gettimeofday(struct timeval *x0, struct timezone *x1)
.balign 16
.globl faultbench_clock_gettimeofday
faultbench_clock_gettimeofday:
.Lgettimeofday:
    stp     x29, x30, [sp, #-48]!
    mov     x29, sp
    str     x0, [sp, #16]
    cbz     x1, 2f
    mov     x0, #0                      // fetch only the time zone
    ldr     x16, .Ltrue_gettimeofday
    blr     x16
2:  ldr     x0, [sp, #16]
    cbz     x0, 3f
    mov     w0, #0                      // CLOCK_REALTIME
    add     x1, sp, #32
    bl      .Lclock_gettime
    ldp     x9, x10, [sp, #32]
    mov     x11, #1000                  // nanoseconds to microseconds
    udiv    x10, x10, x11
    ldr     x0, [sp, #16]
    stp     x9, x10, [x0]
3:  mov     x0, #0
    ldp     x29, x30, [sp], #48
    ret

// ---- Conversion between host time and node time; changes only x1 and x9 to x15 ----

// Loads the active slot: x9 = host reference time, x10 = node time at that point, x11 = rate, x12 =
// inverse rate. Then loads the timespec at x1 into x13, in nanoseconds.
.macro shim_load_line_and_time
    adr     x13, .Lshim - {PAGE_BYTES_MAX}
9:  ldar    x14, [x13]
    and     x15, x14, #1
    add     x15, x13, x15, lsl #5
    ldp     x9, x10, [x15, #32]
    ldp     x11, x12, [x15, #48]
    dmb     ishld                       // read the slot before the generation is read again
    ldr     x15, [x13]
    cmp     x14, x15
    b.ne    9b
    ldp     x13, x14, [x1]
    ldr     x15, .Lns_per_s
    madd    x13, x13, x15, x14
.endm

// Turns the timespec at x1 from the host's time into the node's: x10 + (host - x9) * x11 / 2^32.
.Lto_node:
    shim_load_line_and_time
    sub     x13, x13, x9
// Writes x10 + x13 * x11 / 2^32 nanoseconds to the timespec at x1.
.Lscale:
    smulh   x14, x13, x11
    mul     x13, x13, x11
    extr    x13, x14, x13, #32
    add     x13, x13, x10
    ldr     x15, .Lns_per_s
    udiv    x14, x13, x15
    msub    x13, x14, x15, x13
    stp     x14, x13, [x1]
    ret

// Copies the timespec at x1 to x20, converting node time to host time. Invalid values, times long
// past or centuries ahead, and times since boot are copied unchanged.
.Ldeadline:
    ldp     x13, x14, [x1]
    stp     x13, x14, [x20]
    ldr     x15, .Lns_per_s
    cmp     x14, x15
    b.hs    2f
    mov     x14, #{DEADLINE_S_MIN}
    mov     x15, #{DEADLINE_S_MAX}
    cmp     x13, x14
    ccmp    x13, x15, #2, hs
    b.hi    2f
    mov     x1, x20
    shim_load_line_and_time
    sub     x13, x13, x10
    mov     x14, #{DISTANCE_NS_MAX}
    cmp     x13, x14
    csel    x13, x14, x13, gt
    neg     x14, x14
    cmp     x13, x14
    csel    x13, x14, x13, lt
    mov     x10, x9
    mov     x11, x12
    b       .Lscale
2:  ret

// ---- System calls the filter (clock/filter.rs) turned into SIGSYS ----

// Offsets of the program's registers in the ucontext_t.
.set .Lx0, {UC_X0}
.set .Lx1, {UC_X0} + 8
.set .Lx2, {UC_X0} + 16
.set .Lx3, {UC_X0} + 24
.set .Lx4, {UC_X0} + 32
.set .Lx5, {UC_X0} + 40
.set .Lx8, {UC_X0} + 64

.macro shim_on call, target
    cmp     w8, #\call
    b.eq    \target
.endm

// void handler(int w0, siginfo_t *x1, ucontext_t *x2). Registers need not be saved, because
// sigreturn restores them from the ucontext_t, which x19 points to here.
.balign 16
.Lsigsys:
    mov     x19, x2
    mov     x21, x30
    ldp     x0, x1, [x19, #.Lx0]
    ldr     x8, [x19, #.Lx8]
    ldr     x9, [x19, #{UC_PC}]
    adr     x10, .Lresumed
    cmp     x9, x10
    b.eq    .Lrestore
    ldr     x10, .Ltrue_vdso
    ldr     x11, .Ltrue_vdso_length
    sub     x9, x9, x10
    cmp     x9, x11
    b.ls    .Lhost_time                 // calls from the real vDSO need host time
    shim_on {SYS_clock_gettime}, .Lcall_clock_gettime
    shim_on {SYS_gettimeofday}, .Lcall_gettimeofday
    bl      .Lredirect
    shim_on {SYS_futex}, .Ldeadline_in_x3
    shim_on {SYS_futex_waitv}, .Ldeadline_in_x3
    shim_on {SYS_clock_nanosleep}, .Ldeadline_in_x2
    shim_on {SYS_timerfd_settime}, .Ltimer
    shim_on {SYS_timer_settime}, .Ltimer
    shim_on {SYS_rt_sigprocmask}, .Lmask_in_x1
    shim_on {SYS_rt_sigaction}, .Lsigaction
    shim_on {SYS_rt_sigsuspend}, .Lmask_in_x0
    shim_on {SYS_ppoll}, .Lmask_in_x3
    shim_on {SYS_pselect6}, .Lmask_behind_x5
    b       .Lmask_in_x4                // epoll_pwait, epoll_pwait2

// Makes the call unchanged and stores its result in the program's saved x0.
.Lhost_time:
    svc     #0
.Lanswer:
    str     x0, [x19, #.Lx0]
.Lreturn:
    ret     x21

.Lcall_clock_gettime:
    svc     #0
    cbnz    x0, .Lanswer
    bl      .Lto_node
    b       .Lanswer

.Lcall_gettimeofday:
    bl      .Lgettimeofday
    b       .Lanswer

// Makes the program continue at .Lresume. Reserves space on its stack at x20: 32 bytes for a
// rewritten argument, then the registers that .Lrestore needs.
//
// The space lies 128 bytes below the stack pointer, because Go keeps its frame pointer there. If
// the handler runs on the program's own stack, it lies below the signal frame.
.Lredirect:
    mov     x20, sp
    ldr     x9, [x19, #{UC_SP}]
    ldr     x10, [x19, #{UC_STACK_SIZE}]
    cbz     x10, 2f                     // there is no signal stack
    ldr     x11, [x19, #{UC_STACK_START}]
    sub     x11, x9, x11
    cmp     x11, x10
    csel    x20, x9, x20, hs            // the program was not on the signal stack
2:  sub     x20, x20, #128 + 96
    and     x20, x20, #~15
    ldp     x10, x11, [x19, #.Lx1]
    stp     x10, x11, [x20, #32]
    ldp     x10, x11, [x19, #.Lx3]
    stp     x10, x11, [x20, #48]
    ldr     x10, [x19, #.Lx5]
    stp     x10, x8, [x20, #64]
    ldr     x10, [x19, #{UC_PC}]
    stp     x9, x10, [x20, #80]
    adr     x10, .Lresume
    str     x20, [x19, #{UC_SP}]
    str     x10, [x19, #{UC_PC}]
    ret

// A system call may change only x0, so no register is free for a jump back to the program. The
// second call raises SIGSYS again, and the return from that signal sets all registers at once.
.Lresume:
    svc     #0
    mov     x8, #{RETURN_CALL}
    svc     #0
.Lresumed:
    udf     #0

.Lrestore:
    ldr     x20, [x19, #{UC_SP}]
    ldp     x10, x11, [x20, #32]
    stp     x10, x11, [x19, #.Lx1]
    ldp     x10, x11, [x20, #48]
    stp     x10, x11, [x19, #.Lx3]
    ldp     x10, x11, [x20, #64]
    str     x10, [x19, #.Lx5]
    str     x11, [x19, #.Lx8]
    ldp     x10, x11, [x20, #80]
    str     x10, [x19, #{UC_SP}]
    str     x11, [x19, #{UC_PC}]
    b       .Lreturn

// Loads the program's argument into x1, and replaces it with the space at x20.
.macro shim_replace argument
    ldr     x1, [x19, #\argument]
    str     x20, [x19, #\argument]
.endm

.Ldeadline_in_x2:
    shim_replace .Lx2
    bl      .Ldeadline
    b       .Lreturn

.Ldeadline_in_x3:
    shim_replace .Lx3
    bl      .Ldeadline
    b       .Lreturn

// The argument is a struct itimerspec: an interval, then the deadline.
.Ltimer:
    shim_replace .Lx2
    ldp     x9, x10, [x1], #16
    stp     x9, x10, [x20], #16
    bl      .Ldeadline
    b       .Lreturn

// ---- SIGSYS must stay unblocked and keep our handler, or the next trap kills the process ----

// Copies the signal set at x1 to x20, without SIGSYS.
.Lmask:
    ldr     x9, [x1]
    and     x9, x9, #~(1 << ({SIGSYS} - 1))
    str     x9, [x20]
    b       .Lreturn

.Lmask_in_x0:
    shim_replace .Lx0
    b       .Lmask

.Lmask_in_x1:
    shim_replace .Lx1
    b       .Lmask

.Lmask_in_x3:
    shim_replace .Lx3
    b       .Lmask

.Lmask_in_x4:
    shim_replace .Lx4
    b       .Lmask

// x5 points to a pair: a pointer to the signal set (possibly null) and the set's size.
.Lmask_behind_x5:
    ldr     x9, [x19, #.Lx5]
    ldp     x1, x10, [x9]
    cbz     x1, .Lreturn
    stp     x20, x10, [x20, #8]
    add     x9, x20, #8
    str     x9, [x19, #.Lx5]
    b       .Lmask

// The argument holds handler, flags, restorer and signal mask. For SIGSYS, the new action is ignored
// and the call only returns the old action.
.Lsigaction:
    cmp     w0, #{SIGSYS}
    b.eq    2f
    shim_replace .Lx1
    ldp     x9, x10, [x1], #16
    stp     x9, x10, [x20], #16
    ldr     x9, [x1], #8
    str     x9, [x20], #8
    b       .Lmask
2:  str     xzr, [x19, #.Lx1]
    b       .Lreturn

.Lsigreturn:
    mov     x8, #{SYS_rt_sigreturn}
    svc     #0

.globl faultbench_clock_shim_end
faultbench_clock_shim_end:
.popsection
