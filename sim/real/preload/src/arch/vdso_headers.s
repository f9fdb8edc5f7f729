// A replacement for Linux's vDSO, as a complete ELF shared object of one page. It reads the
// virtual clock from the page that follows it. glibc requires a single PT_LOAD segment and a
// read-only PT_DYNAMIC. Go requires the symbol version.
//
// The code follows this macro. It begins with .Lread, and has a label .Lcode_NAME for each function.
.macro vdso_headers prefix, third_function, version, version_hash
.balign 16
.globl rebound_vdso
.hidden rebound_vdso
rebound_vdso:
.Lvdso:
    .ascii "\177ELF"
    .byte 2, 1, 1                           // 64 bits, little-endian, version 1
    .zero 9
    .short 3, {machine}                     // ET_DYN
    .long 1
    .quad 0, .Lsegments - .Lvdso, 0
    .long 0
    .short 64, 56, 2, 64, 0, 0              // two segments and no sections
.Lsegments:
    .long 1, 5                              // PT_LOAD, readable and executable
    .quad 0, 0, 0, 4096, 4096, 4096
    .long 2, 4                              // PT_DYNAMIC, readable
    .fill 3, 8, 64 + 2 * 56
    .quad .Lsymbols - .Ldynamic, .Lsymbols - .Ldynamic, 8
.Ldynamic:
    .quad 4, .Lhash - .Lvdso                // DT_HASH
    .quad 5, .Lnames - .Lvdso               // DT_STRTAB
    .quad 6, .Lsymbols - .Lvdso             // DT_SYMTAB
    .quad 10, .Lread - .Lnames              // DT_STRSZ
    .quad 11, 24                            // DT_SYMENT
    .quad 14, 1                             // DT_SONAME
    .quad 0x6ffffff0, .Lversions - .Lvdso   // DT_VERSYM
    .quad 0x6ffffffc, .Lverdef - .Lvdso     // DT_VERDEF
    .quad 0x6ffffffd, 1                     // DT_VERDEFNUM
    .quad 0, 0
.Lsymbols:
    .zero 24
.irp function, clock_gettime, gettimeofday, \third_function
    .long .Lname_\function - .Lnames
    .short 0x12, 1                          // a global function, defined
    .quad .Lcode_\function - .Lvdso, 0
.endr
.Lhash:
    .long 1, 4, 1                           // one bucket, whose chain has all symbols
    .long 0, 2, 3, 0
.Lversions:
    .short 0, 2, 2, 2
.Lverdef:
    .short 1, 0, 2, 1                       // defines version 2, with one name
    .long \version_hash, 20, 0              // the name's ELF hash, and the offset of its entry
    .long .Lname_version - .Lnames, 0
.Lnames:
    .asciz "", "linux-vdso.so.1"
.Lname_version:
    .asciz "\version"
.irp function, clock_gettime, gettimeofday, \third_function
.Lname_\function:
    .asciz "\prefix\()\function"
.endr
.endm
