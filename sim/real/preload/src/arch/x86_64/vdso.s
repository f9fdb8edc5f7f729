# The code of the vDSO for x86-64.
.pushsection .rodata.rebound_vdso, "a"
vdso_headers __vdso_, time, LINUX_2.6, 0x3ae75f6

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
