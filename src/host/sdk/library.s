# A shared object for x86-64, as data: see elf(5). It loads under glibc and musl.
#
# The file is mapped twice: at 0 as code, and at 0x1000 as writable data. It must therefore be
# shorter than a page. Its only import is a weak `getenv`; without it, it uses a container's paths.

.pushsection .rodata.faultbench_sdk_library, "a", @progbits
.balign 16
.globl faultbench_sdk_library
faultbench_sdk_library:
.Lsdk:
    .byte 0x7f, 0x45, 0x4c, 0x46, 2, 1, 1, 0
    .quad 0
    .short 3, 62                    # ET_DYN, EM_X86_64
    .long 1
    .quad 0, .Lsdk_segments - .Lsdk, 0
    .long 0
    .short 64, 56, 4, 64, 0, 0

.macro sdk_segment type, flags, start, end, shift, align
    .long \type, \flags
    .quad \start - .Lsdk, \start - .Lsdk + \shift, \start - .Lsdk + \shift
    .quad \end - \start, \end - \start, \align
.endm
.Lsdk_segments:
    sdk_segment 1, 5, .Lsdk, .Lsdk_end, 0, 0x1000                   # PT_LOAD, read and execute
    sdk_segment 1, 6, .Lsdk_dynamic, .Lsdk_end, 0x1000, 0x1000      # PT_LOAD, read and write
    sdk_segment 2, 6, .Lsdk_dynamic, .Lsdk_getenv, 0x1000, 8        # PT_DYNAMIC
    sdk_segment 0x6474e551, 6, .Lsdk, .Lsdk, 0, 16                  # PT_GNU_STACK

# One bucket, whose chain has all ten symbols.
.Lsdk_hash:
    .long 1, 10, 9
    .long 0, 0, 1, 2, 3, 4, 5, 6, 7, 8

.macro sdk_function name, code
    .long \name - .Lsdk_names
    .short 0x12, 1                  # a global function that is defined
    .quad \code - .Lsdk, 0
.endm
.balign 8
.Lsdk_symbols:
    .quad 0, 0, 0
    .long .Lsdk_name1 - .Lsdk_names
    .short 0x22, 0                  # a weak function that is not defined
    .quad 0, 0
    sdk_function .Lsdk_name2, .Lsdk_json_data
    sdk_function .Lsdk_name3, .Lsdk_get_random
    sdk_function .Lsdk_name4, .Lsdk_zero
    sdk_function .Lsdk_name5, .Lsdk_zero
    sdk_function .Lsdk_name6, .Lsdk_zero
    sdk_function .Lsdk_name7, .Lsdk_zero
    sdk_function .Lsdk_name8, .Lsdk_zero
    sdk_function .Lsdk_name9, .Lsdk_zero

.Lsdk_relocation:
    .quad .Lsdk_getenv - .Lsdk + 0x1000
    .long 6, 1                      # R_X86_64_GLOB_DAT of symbol 1
    .quad 0

.Lsdk_names:  .byte 0
.Lsdk_name1:  .asciz "getenv"
.Lsdk_name2:  .asciz "fuzz_json_data"
.Lsdk_name3:  .asciz "fuzz_get_random"
.Lsdk_name4:  .asciz "fuzz_flush"
.Lsdk_name5:  .asciz "init_coverage_module"
.Lsdk_name6:  .asciz "notify_coverage"
.Lsdk_name7:  .asciz "__sanitizer_cov_trace_pc_guard_init"
.Lsdk_name8:  .asciz "__sanitizer_cov_trace_pc_guard"
.Lsdk_name9:  .asciz "__sanitizer_cov_trace_pc_guard_internal"
.Lsdk_names_end:

.Lsdk_output_variable:  .asciz "FAULTBENCH_SDK_OUTPUT"
.Lsdk_output_path:      .asciz "/.faultbench/output/sdk.jsonl"
.Lsdk_random_variable:  .asciz "FAULTBENCH_SDK_RANDOM"
.Lsdk_random_path:      .asciz "/.faultbench/random"
.Lsdk_newline:          .byte 10

# Flushing has nothing to do. For coverage, zero means "do not report this edge again".
.Lsdk_zero:
    xor eax, eax
    ret

# Opens the file that the variable rdi names, or else the path rsi, with the flags edx.
.Lsdk_open:
    push rsi
    push rdx
    push rdx                        # aligns the stack
    mov rax, qword ptr [rip + .Lsdk_getenv + 0x1000]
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
    mov rax, qword ptr [rip + .Lsdk_counter + 0x1000]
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
    mov dword ptr [rip + .Lsdk_own_counter + 0x1000], eax
    lea rax, [rip + .Lsdk_own_counter + 0x1000]
.Lsdk_mapped:
    mov qword ptr [rip + .Lsdk_counter + 0x1000], rax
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

.balign 16
.Lsdk_dynamic:
    .quad 4, .Lsdk_hash - .Lsdk                 # DT_HASH
    .quad 5, .Lsdk_names - .Lsdk                # DT_STRTAB
    .quad 10, .Lsdk_names_end - .Lsdk_names     # DT_STRSZ
    .quad 6, .Lsdk_symbols - .Lsdk              # DT_SYMTAB
    .quad 11, 24                                # DT_SYMENT
    .quad 7, .Lsdk_relocation - .Lsdk           # DT_RELA
    .quad 8, 24                                 # DT_RELASZ
    .quad 9, 24                                 # DT_RELAENT
    .quad 0, 0
.Lsdk_getenv:       .quad 0
.Lsdk_counter:      .quad 0
.Lsdk_own_counter:  .quad 0
.Lsdk_end:
.globl faultbench_sdk_library_end
faultbench_sdk_library_end:
.popsection
