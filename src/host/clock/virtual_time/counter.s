# The vDSO's clock functions for fast-forwarding. The counter (counter.rs) is mapped at PAGE.

.pushsection .text.faultbench_virtual_shim, "ax", @progbits
.balign 64
.globl faultbench_virtual_shim
faultbench_virtual_shim:
    # Room for the table that image.rs fills in.
    .zero 64

# int clock_gettime(clockid_t edi, struct timespec *rsi)
.globl faultbench_virtual_gettime
faultbench_virtual_gettime:
    cmp edi, 31
    ja .Lvirtual_other_clock
    movabs r8, {PAGE}
    mov r9, [r8 + {WALL}]
    mov eax, {WALL_CLOCKS}
    bt eax, edi
    jc .Lvirtual_read
    mov r9, [r8 + {MONOTONIC}]
    mov eax, {MONOTONIC_CLOCKS}
    bt eax, edi
    jnc .Lvirtual_other_clock
.Lvirtual_read:
    mov eax, {READ_NS}
    mov ecx, 1
    mov rdx, [r8 + {NOW}]
    cmp rdx, [r8 + {LIMIT}]
    cmovae eax, ecx
    lock xadd [r8 + {NOW}], rax
    add rax, r9
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret
.Lvirtual_other_clock:
    mov eax, {SYS_clock_gettime}
    syscall
    ret

# gettimeofday and time are rarely called, so they make a system call, which calls.rs answers.
.globl faultbench_virtual_gettimeofday
faultbench_virtual_gettimeofday:
    mov eax, {SYS_gettimeofday}
    syscall
    ret

.globl faultbench_virtual_time
faultbench_virtual_time:
    mov eax, {SYS_time}
    syscall
    ret

.globl faultbench_virtual_shim_end
faultbench_virtual_shim_end:
.popsection
