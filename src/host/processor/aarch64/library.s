// The functions of the SDKs' library (sdk/library.s). They work as those for x86-64 do.

.macro sdk_code
.balign 4
.Lsdk_zero:
    mov     x0, #0
    ret

// Opens the file that the variable x0 names, or else the path x1, with the flags w2.
.Lsdk_open:
    stp     x29, x30, [sp, #-32]!
    mov     x29, sp
    stp     x1, x2, [sp, #16]
    ldr     x9, .Lsdk_getenv + {DATA}
    cbz     x9, .Lsdk_named
    blr     x9
    mov     x9, x0
.Lsdk_named:
    ldp     x1, x2, [sp, #16]
    cmp     x9, #0
    csel    x1, x9, x1, ne
.Lsdk_open_again:
    mov     x0, #-100                   // AT_FDCWD
    mov     x8, #56                     // openat
    svc     #0
    cmn     x0, #4                      // EINTR
    b.eq    .Lsdk_open_again
    ldp     x29, x30, [sp], #32
    ret

// void fuzz_json_data(const char *x0, size_t x1)
.Lsdk_json_data:
    stp     x29, x30, [sp, #-48]!
    mov     x29, sp
    stp     x0, x1, [sp, #16]           // two iovecs: one write keeps the line whole
    adr     x0, .Lsdk_newline
    mov     x1, #1
    stp     x0, x1, [sp, #32]
    adr     x0, .Lsdk_output_variable
    adr     x1, .Lsdk_output_path
    mov     w2, #0x401                  // O_WRONLY | O_APPEND
    orr     w2, w2, #0x80000            // O_CLOEXEC
    bl      .Lsdk_open
    mov     x9, x0
    add     x1, sp, #16
    mov     x2, #2
.Lsdk_write_again:
    mov     x0, x9
    mov     x8, #66                     // writev
    svc     #0
    cmn     x0, #4
    b.eq    .Lsdk_write_again
    mov     x0, x9
    mov     x8, #57                     // close
    svc     #0
    ldp     x29, x30, [sp], #48
    ret

// uint64_t fuzz_get_random(void)
.Lsdk_get_random:
    ldr     x9, .Lsdk_counter + {DATA}
    cbnz    x9, .Lsdk_draw
    stp     x29, x30, [sp, #-16]!
    mov     x29, sp
    adr     x0, .Lsdk_random_variable
    adr     x1, .Lsdk_random_path
    mov     w2, #2                      // O_RDWR
    orr     w2, w2, #0x80000            // O_CLOEXEC
    bl      .Lsdk_open
    ldp     x29, x30, [sp], #16
    mov     x4, x0
    mov     x0, #0
    mov     x1, #8
    mov     x2, #3                      // PROT_READ | PROT_WRITE
    mov     x3, #1                      // MAP_SHARED
    mov     x5, #0
    mov     x8, #222                    // mmap
    svc     #0
    mov     x9, x0
    mov     x0, x4
    mov     x8, #57                     // close
    svc     #0
    tbz     x9, #63, .Lsdk_mapped
    adr     x9, .Lsdk_own_counter + {DATA}
    mrs     x10, cntvct_el0             // without the file, the numbers are not seeded
    str     x10, [x9]
.Lsdk_mapped:
    adr     x10, .Lsdk_counter + {DATA}
    stlr    x9, [x10]
.Lsdk_draw:
    ldr     x10, .Lsdk_constants
.Lsdk_add_again:
    ldxr    x0, [x9]
    add     x0, x0, x10
    stxr    w11, x0, [x9]
    cbnz    w11, .Lsdk_add_again
    ldr     x10, .Lsdk_constants + 8
    eor     x0, x0, x0, lsr #30
    mul     x0, x0, x10
    ldr     x10, .Lsdk_constants + 16
    eor     x0, x0, x0, lsr #27
    mul     x0, x0, x10
    eor     x0, x0, x0, lsr #31
    ret

.balign 8
.Lsdk_constants:
    .quad 0x9e3779b97f4a7c15, 0xbf58476d1ce4e5b9, 0x94d049bb133111eb
.endm
