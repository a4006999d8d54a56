// A shared object, as data: see elf(5). It loads under glibc and musl. The macro `sdk_code` of the
// processor holds its functions.
//
// The file is mapped twice: at 0 as code, and at DATA, a page further, as writable data. It must
// be shorter than a page. Its only import is a weak `getenv`; without it, it uses a container's
// paths.

.pushsection .rodata.faultbench_sdk_library, "a", @progbits
.balign 16
.globl faultbench_sdk_library
faultbench_sdk_library:
.Lsdk:
    .byte 0x7f, 0x45, 0x4c, 0x46, 2, 1, 1, 0
    .quad 0
    .short 3, {MACHINE}             // ET_DYN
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
    sdk_segment 1, 5, .Lsdk, .Lsdk_end, 0, {DATA}                   // PT_LOAD, read and execute
    sdk_segment 1, 6, .Lsdk_dynamic, .Lsdk_end, {DATA}, {DATA}      // PT_LOAD, read and write
    sdk_segment 2, 6, .Lsdk_dynamic, .Lsdk_getenv, {DATA}, 8        // PT_DYNAMIC
    sdk_segment 0x6474e551, 6, .Lsdk, .Lsdk, 0, 16                  // PT_GNU_STACK

// One bucket, whose chain has all ten symbols.
.Lsdk_hash:
    .long 1, 10, 9
    .long 0, 0, 1, 2, 3, 4, 5, 6, 7, 8

.macro sdk_function name, code
    .long \name - .Lsdk_names
    .short 0x12, 1                  // a global function that is defined
    .quad \code - .Lsdk, 0
.endm
.balign 8
.Lsdk_symbols:
    .quad 0, 0, 0
    .long .Lsdk_name1 - .Lsdk_names
    .short 0x22, 0                  // a weak function that is not defined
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
    .quad .Lsdk_getenv - .Lsdk + {DATA}
    .long {GLOB_DAT}, 1             // the address of symbol 1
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

sdk_code

.balign 16
.Lsdk_dynamic:
    .quad 4, .Lsdk_hash - .Lsdk                 // DT_HASH
    .quad 5, .Lsdk_names - .Lsdk                // DT_STRTAB
    .quad 10, .Lsdk_names_end - .Lsdk_names     // DT_STRSZ
    .quad 6, .Lsdk_symbols - .Lsdk              // DT_SYMTAB
    .quad 11, 24                                // DT_SYMENT
    .quad 7, .Lsdk_relocation - .Lsdk           // DT_RELA
    .quad 8, 24                                 // DT_RELASZ
    .quad 9, 24                                 // DT_RELAENT
    .quad 0, 0
.Lsdk_getenv:       .quad 0
.Lsdk_counter:      .quad 0
.Lsdk_own_counter:  .quad 0
.Lsdk_end:
.globl faultbench_sdk_library_end
faultbench_sdk_library_end:
.popsection
