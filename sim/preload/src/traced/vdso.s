# A replacement for Linux's vDSO, as a complete ELF shared object of one page. It reads the
# virtual clock from the page that follows it. glibc requires a single PT_LOAD segment and a
# read-only PT_DYNAMIC. Go requires the symbol version.
.pushsection .rodata.rebound_vdso, "a"
.balign 16
.globl rebound_vdso
.hidden rebound_vdso
rebound_vdso:
.Lvdso:
    .ascii "\177ELF"
    .byte 2, 1, 1                           # 64 bits, little-endian, version 1
    .zero 9
    .short 3, 62                            # ET_DYN, EM_X86_64
    .long 1
    .quad 0, .Lsegments - .Lvdso, 0
    .long 0
    .short 64, 56, 2, 64, 0, 0              # two segments and no sections
.Lsegments:
    .long 1, 5                              # PT_LOAD, readable and executable
    .quad 0, 0, 0, 4096, 4096, 4096
    .long 2, 4                              # PT_DYNAMIC, readable
    .fill 3, 8, 64 + 2 * 56
    .quad .Lsymbols - .Ldynamic, .Lsymbols - .Ldynamic, 8
.Ldynamic:
    .quad 4, .Lhash - .Lvdso                # DT_HASH
    .quad 5, .Lnames - .Lvdso               # DT_STRTAB
    .quad 6, .Lsymbols - .Lvdso             # DT_SYMTAB
    .quad 10, .Lread - .Lnames              # DT_STRSZ
    .quad 11, 24                            # DT_SYMENT
    .quad 14, 1                             # DT_SONAME
    .quad 0x6ffffff0, .Lversions - .Lvdso   # DT_VERSYM
    .quad 0x6ffffffc, .Lverdef - .Lvdso     # DT_VERDEF
    .quad 0x6ffffffd, 1                     # DT_VERDEFNUM
    .quad 0, 0
.Lsymbols:
    .zero 24
.irp function, clock_gettime, gettimeofday, time
    .long .Lname_\function - .Lnames
    .short 0x12, 1                          # a global function, defined
    .quad .Lcode_\function - .Lvdso, 0
.endr
.Lhash:
    .long 1, 4, 1                           # one bucket, whose chain has all symbols
    .long 0, 2, 3, 0
.Lversions:
    .short 0, 2, 2, 2
.Lverdef:
    .short 1, 0, 2, 1                       # defines version 2, with one name
    .long 0x3ae75f6, 20, 0                  # the name's ELF hash, and the offset of its entry
    .long .Lname_version - .Lnames, 0
.Lnames:
    .asciz "", "linux-vdso.so.1"
.Lname_version:
    .asciz "LINUX_2.6"
.irp function, clock_gettime, gettimeofday, time
.Lname_\function:
    .asciz "__vdso_\function"
.endr

# Advances the clock. Returns it plus r8, as seconds in rax and nanoseconds in rdx.
.Lread:
    decq .Lclock + {readings_left}(%rip)
    jg 1f
    mov $24, %eax                           # sched_yield: a polling thread lets the others run
    syscall
1:  addq ${step}, .Lclock + {now}(%rip)
    mov .Lclock + {now}(%rip), %rax
    add %r8, %rax
    xor %edx, %edx
    mov $1000000000, %ecx
    div %rcx
    ret

.Lcode_clock_gettime:
    xor %r8d, %r8d
    cmp $31, %edi
    ja 2f
    mov ${processor_clocks}, %eax
    bt %edi, %eax
    jc 2f
    mov ${wall_clocks}, %eax
    bt %edi, %eax
    cmovc .Lclock + {wall_offset}(%rip), %r8
    call .Lread
    mov %rax, (%rsi)
    mov %rdx, 8(%rsi)
    xor %eax, %eax
    ret
2:  mov $228, %eax                          # clock_gettime: the kernel keeps processor time
    syscall
    ret

.Lcode_gettimeofday:
    test %rdi, %rdi
    jz 1f
    mov .Lclock + {wall_offset}(%rip), %r8
    call .Lread
    mov %rax, (%rdi)
    mov %edx, %eax
    xor %edx, %edx
    mov $1000, %ecx
    div %ecx
    mov %rax, 8(%rdi)
1:  test %rsi, %rsi
    jz 2f
    movq $0, (%rsi)                         # the time zone
2:  xor %eax, %eax
    ret

.Lcode_time:
    mov .Lclock + {wall_offset}(%rip), %r8
    call .Lread
    test %rdi, %rdi
    jz 1f
    mov %rax, (%rdi)
1:  ret

.org .Lvdso + 4096
.Lclock:
.popsection
