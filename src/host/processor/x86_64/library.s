# The functions of the SDKs' library (sdk/library.s).

.macro sdk_code
# Flushing has nothing to do. For coverage, zero means "do not report this edge again".
.Lsdk_zero:
    xor eax, eax
    ret

# Opens the file that the variable rdi names, or else the path rsi, with the flags edx.
.Lsdk_open:
    push rsi
    push rdx
    push rdx                        # aligns the stack
    mov rax, qword ptr [rip + .Lsdk_getenv + {DATA}]
    test rax, rax
    jz .Lsdk_named
    call rax
.Lsdk_named:
    pop rsi
    pop rsi
    pop rdi
    test rax, rax
    cmovnz rdi, rax
.Lsdk_open_again:
    mov eax, 2                      # open
    syscall
    cmp eax, -4                     # EINTR
    je .Lsdk_open_again
    ret

# void fuzz_json_data(const char *rdi, size_t rsi)
# Opens the output each time, because a program may close descriptors that it does not know.
.Lsdk_json_data:
    push rbx
    push 1                          # two iovecs: one write keeps the line whole
    lea rax, [rip + .Lsdk_newline]
    push rax
    push rsi
    push rdi
    lea rdi, [rip + .Lsdk_output_variable]
    lea rsi, [rip + .Lsdk_output_path]
    mov edx, 0x80401                # O_WRONLY | O_APPEND | O_CLOEXEC
    call .Lsdk_open
    mov edi, eax
    mov rsi, rsp
    mov edx, 2
.Lsdk_write_again:
    mov eax, 20                     # writev
    syscall
    cmp eax, -4
    je .Lsdk_write_again
    mov eax, 3                      # close
    syscall
    add rsp, 32
    pop rbx
    ret

# uint64_t fuzz_get_random(void)
# SplitMix64. Its counter is in a file, so that related processes do not repeat each other.
.Lsdk_get_random:
    mov rax, qword ptr [rip + .Lsdk_counter + {DATA}]
    test rax, rax
    jnz .Lsdk_draw
    push rbx
    lea rdi, [rip + .Lsdk_random_variable]
    lea rsi, [rip + .Lsdk_random_path]
    mov edx, 0x80002                # O_RDWR | O_CLOEXEC
    call .Lsdk_open
    movsxd r8, eax
    xor edi, edi
    mov esi, 8
    mov edx, 3                      # PROT_READ | PROT_WRITE
    mov r10d, 1                     # MAP_SHARED
    xor r9d, r9d
    mov eax, 9                      # mmap
    syscall
    mov rbx, rax
    mov edi, r8d
    mov eax, 3                      # close
    syscall
    mov rax, rbx
    pop rbx
    test rax, rax
    jns .Lsdk_mapped
    rdtsc                           # without the file, the numbers are not seeded
    mov dword ptr [rip + .Lsdk_own_counter + {DATA}], eax
    lea rax, [rip + .Lsdk_own_counter + {DATA}]
.Lsdk_mapped:
    mov qword ptr [rip + .Lsdk_counter + {DATA}], rax
.Lsdk_draw:
    movabs rcx, 0x9e3779b97f4a7c15
    mov rdx, rcx
    lock xadd qword ptr [rax], rdx
    lea rax, [rdx + rcx]
    mov rdx, rax
    shr rdx, 30
    xor rax, rdx
    movabs rcx, 0xbf58476d1ce4e5b9
    imul rax, rcx
    mov rdx, rax
    shr rdx, 27
    xor rax, rdx
    movabs rcx, 0x94d049bb133111eb
    imul rax, rcx
    mov rdx, rax
    shr rdx, 31
    xor rax, rdx
    ret
.endm
