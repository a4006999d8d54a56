# Replacements for the vDSO's clock functions. This code is copied to SHIM in every process with a
# fake clock. The clock page (clock/page.rs) is mapped directly before it.
#
# Register use follows the System V ABI. The code refers to no outside addresses except the clock
# page and the entries of the table below.

.pushsection .text.faultbench_clock_shim, "ax", @progbits
.balign 64
.globl faultbench_clock_shim
faultbench_clock_shim:
.Lshim:

# Filled in for each process: the location of its real vDSO and clock functions (clock/image.rs).
.Ltrue_vdso:            .quad 0
.Ltrue_vdso_length:     .quad 0
.Ltrue_clock_gettime:   .quad 0
.Ltrue_gettimeofday:    .quad 0

# The kernel's struct sigaction for SIGSYS: handler, flags, restorer, signals to block.
.globl faultbench_clock_sigaction
faultbench_clock_sigaction:
    .quad {SHIM} + (.Lsigsys - .Lshim)
    .quad {SA_FLAGS}
    .quad {SHIM} + (.Lsigreturn - .Lshim)
    .quad {SA_MASK}

# ---- vDSO entry points ----

# int clock_gettime(clockid_t edi, struct timespec *rsi)
.balign 64
.globl faultbench_clock_gettime
faultbench_clock_gettime:
.Lclock_gettime:
    cmp     edi, {CLOCK_TAI}
    ja      2f
    mov     eax, {WALL_CLOCKS}
    bt      eax, edi
    jc      3f
2:  jmp     [rip + .Ltrue_clock_gettime]
3:  push    rsi
    call    [rip + .Ltrue_clock_gettime]
    pop     rsi
    test    eax, eax
    jnz     4f
    call    .Lto_node
    xor     eax, eax
4:  ret

# int gettimeofday(struct timeval *rdi, struct timezone *rsi)
.balign 16
.globl faultbench_clock_gettimeofday
faultbench_clock_gettimeofday:
.Lgettimeofday:
    push    rbx
    sub     rsp, 16
    mov     rbx, rdi
    test    rsi, rsi
    jz      2f
    xor     edi, edi                    # fetch only the time zone
    call    [rip + .Ltrue_gettimeofday]
2:  test    rbx, rbx
    jz      3f
    xor     edi, edi                    # CLOCK_REALTIME
    mov     rsi, rsp
    call    .Lclock_gettime
    mov     rax, [rsp]
    mov     [rbx], rax
    mov     rax, [rsp + 8]              # nanoseconds to microseconds
    xor     edx, edx
    mov     ecx, 1000
    div     ecx
    mov     [rbx + 8], rax
3:  xor     eax, eax
    add     rsp, 16
    pop     rbx
    ret

# time_t time(time_t *rdi)
.balign 16
.globl faultbench_clock_time
faultbench_clock_time:
.Ltime:
    push    rdi
    sub     rsp, 16
    mov     edi, {CLOCK_REALTIME_COARSE}
    mov     rsi, rsp
    call    .Lclock_gettime
    mov     rax, [rsp]
    add     rsp, 16
    pop     rdi
    test    rdi, rdi
    jz      2f
    mov     [rdi], rax
2:  ret

# ---- Conversion between host time and node time ----

# Loads the active slot: r8 = host reference time, r9 = node time at that point, r10 = rate, r11 =
# inverse rate (both with 32 fractional bits). The writer fills the inactive slot and then switches
# to it, so a writer that dies midway blocks no reader. Readers retry if the generation changed.
.Lline:
    lea     rdx, [rip + .Lshim - {PAGE_BYTES_MAX}]
2:  mov     rax, [rdx]
    mov     ecx, eax
    and     ecx, 1
    shl     ecx, 5
    mov     r8, [rdx + rcx + 32]
    mov     r9, [rdx + rcx + 40]
    mov     r10, [rdx + rcx + 48]
    mov     r11, [rdx + rcx + 56]
    cmp     rax, [rdx]
    jne     2b
    ret

# Turns the timespec at rsi from the host's time into the node's: r9 + (host - r8) * r10 / 2^32.
.Lto_node:
    call    .Lline
    mov     rax, [rsi]
    imul    rax, rax, 1000000000
    add     rax, [rsi + 8]
    sub     rax, r8
# Writes r9 + rax * r10 / 2^32 nanoseconds to the timespec at rsi.
.Lscale:
    imul    r10
    shrd    rax, rdx, 32
    add     rax, r9
    mov     rcx, rax                    # unsigned division by 10^9, by multiplication
    shr     rax, 9
    movabs  rdx, 19342813113834067
    mul     rdx
    shr     rdx, 11
    mov     [rsi], rdx
    imul    rdx, rdx, 1000000000
    sub     rcx, rdx
    mov     [rsi + 8], rcx
    ret

# Copies the timespec at rsi to r13, converting node time to host time. These values are copied
# unchanged: invalid ones (the kernel rejects them), times long past or centuries ahead, and times
# since boot (see .Ltimer). Deadlines more than about two years away are clamped to avoid overflow.
.Ldeadline:
    mov     rax, [rsi]
    mov     rcx, [rsi + 8]
    mov     [r13], rax
    mov     [r13 + 8], rcx
    cmp     rcx, 1000000000
    jae     2f
    sub     rax, {DEADLINE_S_MIN}
    movabs  rcx, {DEADLINE_S_MAX} - {DEADLINE_S_MIN}
    cmp     rax, rcx
    ja      2f
    call    .Lline
    mov     rsi, r13
    mov     rax, [rsi]
    imul    rax, rax, 1000000000
    add     rax, [rsi + 8]
    sub     rax, r9
    movabs  rcx, {DISTANCE_NS_MAX}
    cmp     rax, rcx
    cmovg   rax, rcx
    neg     rcx
    cmp     rax, rcx
    cmovl   rax, rcx
    mov     r9, r8
    mov     r10, r11
    jmp     .Lscale
2:  ret

# ---- System calls the filter (clock/filter.rs) turned into SIGSYS ----

# void handler(int edi, siginfo_t *rsi, ucontext_t *rdx). Registers need not be saved, because
# sigreturn restores them from the ucontext_t, which rbp points to here.
#
# Time queries are answered directly. Blocking calls must not run here, because other signal
# handlers would then run on the small signal stack. Instead, the handler rewrites an argument and
# returns to .Lresume, which makes the call on the program's own stack.
.balign 16
.Lsigsys:
    push    rbp
    mov     rbp, rdx
    mov     rax, [rbp + {UC_RIP}]
    sub     rax, [rip + .Ltrue_vdso]
    cmp     rax, [rip + .Ltrue_vdso_length]
    jbe     .Lhost_time                 # calls from the real vDSO need host time
    mov     eax, [rbp + {UC_RAX}]
    cmp     eax, {SYS_clock_gettime}
    je      .Lcall_clock_gettime
    cmp     eax, {SYS_gettimeofday}
    je      .Lcall_gettimeofday
    cmp     eax, {SYS_time}
    je      .Lcall_time
    call    .Lredirect
    mov     eax, [rbp + {UC_RAX}]
    cmp     eax, {SYS_futex}
    je      .Ldeadline_in_r10
    cmp     eax, {SYS_futex_waitv}
    je      .Ldeadline_in_r10
    cmp     eax, {SYS_clock_nanosleep}
    je      .Ldeadline_in_rdx
    cmp     eax, {SYS_timerfd_settime}
    je      .Ltimer
    cmp     eax, {SYS_timer_settime}
    je      .Ltimer
    cmp     eax, {SYS_rt_sigprocmask}
    je      .Lmask_in_rsi
    cmp     eax, {SYS_rt_sigaction}
    je      .Lsigaction
    cmp     eax, {SYS_rt_sigsuspend}
    je      .Lmask_in_rdi
    cmp     eax, {SYS_ppoll}
    je      .Lmask_in_r10
    cmp     eax, {SYS_pselect6}
    je      .Lmask_behind_r9
    jmp     .Lmask_in_r8                # epoll_pwait, epoll_pwait2

# Makes the call unchanged and stores its result in the program's saved rax.
.Lhost_time:
    call    .Lload
    syscall
.Lanswer:
    mov     [rbp + {UC_RAX}], rax
.Lreturn:
    pop     rbp
    ret

.Lcall_clock_gettime:
    call    .Lload
    syscall
    test    rax, rax
    jnz     .Lanswer
    call    .Lto_node                   # syscall preserves rsi
    xor     eax, eax
    jmp     .Lanswer

.Lcall_gettimeofday:
    call    .Lload
    call    .Lgettimeofday
    jmp     .Lanswer

.Lcall_time:
    call    .Lload
    call    .Ltime
    jmp     .Lanswer

# Loads the system call number and two arguments, which is all that these calls take.
.Lload:
    mov     rax, [rbp + {UC_RAX}]
    mov     rdi, [rbp + {UC_RDI}]
    mov     rsi, [rbp + {UC_RSI}]
    ret

# Makes the program continue at .Lresume. Reserves space on its stack at r13: 32 bytes for a
# rewritten argument, then the registers that .Lresume restores.
#
# The space lies below the 128-byte red zone. If the handler runs on the program's own stack, it
# also lies below the signal frame, which holds the vector registers and the protection keys.
.Lredirect:
    mov     r13, rsp
    mov     rax, [rbp + {UC_RSP}]
    mov     rcx, [rbp + {UC_STACK_SIZE}]
    jrcxz   2f                          # there is no signal stack
    mov     rdx, rax
    sub     rdx, [rbp + {UC_STACK_START}]
    cmp     rdx, rcx
    cmovae  r13, rax                    # the program was not on the signal stack
2:  mov     [r13 - 128 - 8], rax
    sub     r13, 128 + 96
    mov     rax, [rbp + {UC_RDI}]
    mov     [r13 + 32], rax
    mov     rax, [rbp + {UC_RSI}]
    mov     [r13 + 40], rax
    mov     rax, [rbp + {UC_RDX}]
    mov     [r13 + 48], rax
    mov     rax, [rbp + {UC_R10}]
    mov     [r13 + 56], rax
    mov     rax, [rbp + {UC_R8}]
    mov     [r13 + 64], rax
    mov     rax, [rbp + {UC_R9}]
    mov     [r13 + 72], rax
    mov     rax, [rbp + {UC_RIP}]
    mov     [r13 + 80], rax
    mov     [rbp + {UC_RSP}], r13
    lea     rax, [rip + .Lresume]
    mov     [rbp + {UC_RIP}], rax
    ret

# The kernel may restart the call after a signal, so registers are restored only once it returns.
# Like the syscall instruction, this leaves the return address in rcx.
.Lresume:
    syscall
    mov     rdi, [rsp + 32]
    mov     rsi, [rsp + 40]
    mov     rdx, [rsp + 48]
    mov     r10, [rsp + 56]
    mov     r8, [rsp + 64]
    mov     r9, [rsp + 72]
    mov     rcx, [rsp + 80]
    mov     rsp, [rsp + 88]
    jmp     rcx

.Ldeadline_in_rdx:
    mov     rsi, [rbp + {UC_RDX}]
    mov     [rbp + {UC_RDX}], r13
    call    .Ldeadline
    jmp     .Lreturn

.Ldeadline_in_r10:
    mov     rsi, [rbp + {UC_R10}]
    mov     [rbp + {UC_R10}], r13
    call    .Ldeadline
    jmp     .Lreturn

# The argument is a struct itimerspec: an interval, then the deadline. We cannot tell which clock
# the timer uses, so .Ldeadline takes small values for time since boot and leaves them unchanged. If
# the timer does use a wall clock, such a deadline is long past, converted or not.
.Ltimer:
    mov     rsi, [rbp + {UC_RDX}]
    mov     [rbp + {UC_RDX}], r13
    movups  xmm0, [rsi]
    movups  [r13], xmm0
    add     rsi, 16
    add     r13, 16
    call    .Ldeadline
    jmp     .Lreturn

# ---- SIGSYS must stay unblocked and keep our handler, or the next trap kills the process ----

# Copies the signal set at rsi to r13, without SIGSYS.
.Lmask:
    mov     rax, [rsi]
    btr     rax, {SIGSYS} - 1
    mov     [r13], rax
    jmp     .Lreturn

.Lmask_in_rdi:
    mov     rsi, [rbp + {UC_RDI}]
    mov     [rbp + {UC_RDI}], r13
    jmp     .Lmask

.Lmask_in_rsi:
    mov     rsi, [rbp + {UC_RSI}]
    mov     [rbp + {UC_RSI}], r13
    jmp     .Lmask

.Lmask_in_r10:
    mov     rsi, [rbp + {UC_R10}]
    mov     [rbp + {UC_R10}], r13
    jmp     .Lmask

.Lmask_in_r8:
    mov     rsi, [rbp + {UC_R8}]
    mov     [rbp + {UC_R8}], r13
    jmp     .Lmask

# r9 points to a pair: a pointer to the signal set (possibly null) and the set's size.
.Lmask_behind_r9:
    mov     rax, [rbp + {UC_R9}]
    mov     rsi, [rax]
    test    rsi, rsi
    jz      .Lreturn
    mov     rax, [rax + 8]
    mov     [r13 + 16], rax
    mov     [r13 + 8], r13
    lea     rax, [r13 + 8]
    mov     [rbp + {UC_R9}], rax
    jmp     .Lmask

# The argument holds handler, flags, restorer and signal mask. For SIGSYS, the new action is ignored
# and the call only returns the old action.
.Lsigaction:
    mov     rsi, [rbp + {UC_RSI}]
    cmp     dword ptr [rbp + {UC_RDI}], {SIGSYS}
    je      2f
    mov     [rbp + {UC_RSI}], r13
    movups  xmm0, [rsi]
    movups  [r13], xmm0
    mov     rax, [rsi + 16]
    mov     [r13 + 16], rax
    add     rsi, 24
    add     r13, 24
    jmp     .Lmask
2:  mov     qword ptr [rbp + {UC_RSI}], 0
    jmp     .Lreturn

.Lsigreturn:
    mov     eax, {SYS_rt_sigreturn}
    syscall

.globl faultbench_clock_shim_end
faultbench_clock_shim_end:
.popsection
