//! The guest's code for Arm64.

use core::ffi::c_void;

use crate::abi::SharedMemoryLayout;
use crate::arch::{SERVER_TICK_NANOS, emulate_counter};
use crate::guest::clock;
use crate::guest::libraries::{RTLD_DEEPBIND, libc_dlopen};
use crate::syscall::Arguments;

core::arch::global_asm!(
    ".globl memcpy, memset, memcmp, bcmp, strlen, rust_eh_personality",
    ".hidden memcpy, memset, memcmp, bcmp, strlen, rust_eh_personality",
    ".balign 4",
    "memcpy:",
    "cbz x2, 2f",
    "sub x2, x2, 1",
    "ldrb w3, [x1, x2]",
    "strb w3, [x0, x2]",
    "b memcpy",
    "memset:",
    "cbz x2, 2f",
    "sub x2, x2, 1",
    "strb w1, [x0, x2]",
    "b memset",
    "memcmp:",
    "bcmp:",
    "mov x3, x0",
    "mov w0, 0",
    "3:",
    "cbz x2, 2f",
    "sub x2, x2, 1",
    "ldrb w4, [x3], 1",
    "ldrb w5, [x1], 1",
    "subs w0, w4, w5",
    "b.eq 3b",
    "2:",
    "ret",
    "strlen:",
    "mov x1, x0",
    "mov x0, -1",
    "4:",
    "add x0, x0, 1",
    "ldrb w2, [x1, x0]",
    "cbnz w2, 4b",
    "ret",
    "rust_eh_personality:",
    "udf 0",
);

// Debuggers and unwinders recognize a signal frame by these instructions.
core::arch::global_asm!(
    ".globl __restore_rt",
    ".hidden __restore_rt",
    ".balign 4",
    "nop",
    "__restore_rt:",
    "mov x8, 139",
    "svc 0",
);

/// The start of the kernel's `struct ucontext`. The rest varies with the processor, as for SVE.
#[repr(C)]
pub(crate) struct KernelUcontext {
    header: [u64; 5],
    pub(crate) mask: u64,
    padding: [u64; 16],
    fault_address: u64,
    general: [u64; 31],
    stack_pointer: u64,
    pub(crate) instruction_pointer: u64,
}

impl KernelUcontext {
    pub(crate) fn call_number(&self) -> u64 {
        // Linux ignores the upper half.
        (self.general[8] as u32).into()
    }

    pub(crate) fn arguments(&self) -> Arguments {
        core::array::from_fn(|index| self.general[index])
    }

    pub(crate) fn set_result(&mut self, result: i64) {
        self.general[0] = result as u64;
    }
}

/// Valkey reads `cntvct_el0` without asking Linux for anything first.
pub(crate) const COUNTER_EMULATOR: Option<super::CounterEmulator> = Some(emulate_instruction);

/// # Safety
/// The next instruction must be readable.
unsafe fn emulate_instruction(shared: &SharedMemoryLayout, context: &mut KernelUcontext) -> bool {
    // SAFETY: The caller guarantees it.
    let instruction = unsafe { (context.instruction_pointer as *const u32).read() };
    let read_clock = || clock::read(shared);

    let is_emulated = emulate_counter(
        instruction,
        &mut context.general,
        SERVER_TICK_NANOS,
        read_clock,
    );
    if is_emulated {
        context.instruction_pointer += size_of_val(&instruction) as u64;
    }
    is_emulated
}

/// Returns the address of a symbol, or 0 if the process does not define it.
macro_rules! weak_address {
    ($symbol:literal) => {{
        let address: u64;
        // SAFETY: The instructions only read this library's global offset table.
        unsafe {
            core::arch::asm!(
                concat!(".weak ", $symbol),
                concat!("adrp {0}, :got:", $symbol),
                concat!("ldr {0}, [{0}, :got_lo12:", $symbol, "]"),
                out(reg) address,
                options(nostack, readonly),
            );
        }
        address
    }};
}
pub(crate) use weak_address;

/// Replaces an instruction, and returns the old one.
///
/// The instruction cache does not see stores, so its line is invalidated on all cores. The other
/// threads need no `isb`, because they return from Linux before they run the server's code.
///
/// # Safety
/// The code must be writable, and no other thread may be running.
pub(crate) unsafe fn replace_code(address: u64, code: u32) -> u32 {
    // SAFETY: The caller guarantees it, and Linux allows cache maintenance in user space.
    unsafe {
        let original = (address as *mut u32).replace(code);
        core::arch::asm!(
            "dc cvau, {0}",
            "dsb ish",
            "ic ivau, {0}",
            "dsb ish",
            "isb",
            in(reg) address,
            options(nostack, preserves_flags),
        );
        original
    }
}

/// Jumps to the entry point of a program.
///
/// # Safety
/// The code and the stack must be as `execve` leaves them.
pub(crate) unsafe fn enter_program(entry: u64, stack: u64) -> ! {
    // SAFETY: The caller guarantees it. A zero in `x0` means that there is no exit handler.
    unsafe {
        core::arch::asm!(
            "mov sp, {stack}",
            "br x16",
            stack = in(reg) stack,
            in("x16") entry,
            in("x0") 0_u64,
            options(noreturn),
        )
    }
}

/// Clears the flag for a path that begins with a dot. It jumps to libc's function, which finds the
/// caller's search path by the return address.
#[unsafe(naked)]
#[unsafe(no_mangle)]
unsafe extern "C" fn dlopen(path: *const u8, flags: i32) -> *mut c_void {
    core::arch::naked_asm!(
        "cbz x0, 2f",
        "ldrb w2, [x0]",
        "cmp w2, {dot}",
        "b.ne 2f",
        "and w1, w1, {other_flags}",
        "2:",
        "stp x0, x1, [sp, -32]!",
        "str x30, [sp, 16]",
        "bl {libc_dlopen}",
        // With branch protection, a function accepts a jump only through `x16` or `x17`.
        "mov x16, x0",
        "ldr x30, [sp, 16]",
        "ldp x0, x1, [sp], 32",
        "br x16",
        dot = const b'.',
        other_flags = const !RTLD_DEEPBIND,
        libc_dlopen = sym libc_dlopen,
    )
}
