// The code of the vDSO for Arm64. It needs no barriers, because threads switch only in Linux.
.pushsection .rodata.rebound_vdso, "a"
vdso_headers __kernel_, clock_getres, LINUX_2.6.39, 0x75fcb89

// Advances the clock, and stores it at x9 as seconds and a fraction. The fraction's unit is x10
// nanoseconds. Bit 0 of x11 selects the wall clock.
.balign 4
.Lread:
    adr x12, .Lclock
    ldr x2, [x12, {readings_left}]
    subs x2, x2, 1
    str x2, [x12, {readings_left}]
    b.gt 1f
    mov x8, 124                             // sched_yield: a polling thread lets the others run
    svc 0
1:  ldr x2, [x12, {now}]
    add x2, x2, {step}
    str x2, [x12, {now}]
    tbz x11, 0, 2f
    ldr x3, [x12, {wall_offset}]
    add x2, x2, x3
2:  mov x3, 1000000000 & 0xffff
    movk x3, 1000000000 >> 16, lsl 16
    udiv x4, x2, x3
    msub x5, x4, x3, x2
    udiv x5, x5, x10
    stp x4, x5, [x9]
    mov x0, 0
    ret

.Lcode_clock_gettime:
    cmp w0, 31
    b.hi 1f
    mov w2, {processor_clocks}
    lsr w2, w2, w0
    tbnz w2, 0, 1f
    mov x9, x1
    mov x10, 1
    mov w11, {wall_clocks}
    lsr w11, w11, w0
    b .Lread
1:  mov x8, 113                             // clock_gettime: the kernel keeps processor time
    svc 0
    ret

.Lcode_gettimeofday:
    cbz x1, 1f
    str xzr, [x1]                           // the time zone
1:  mov x9, x0
    mov x10, 1000
    mov x11, 1
    cbnz x9, .Lread
    ret

.Lcode_clock_getres:
    mov x8, 114
    svc 0
    ret

.org .Lvdso + 4096
.Lclock:
.popsection
