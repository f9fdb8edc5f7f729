//! The guest's code for x86-64.

use core::ffi::c_void;

use crate::guest::libraries::{RTLD_DEEPBIND, libc_dlopen};
use crate::syscall::Arguments;

core::arch::global_asm!(
    ".globl memcpy, memset, memcmp, bcmp, strlen, rust_eh_personality",
    ".hidden memcpy, memset, memcmp, bcmp, strlen, rust_eh_personality",
    "memcpy:",
    "mov rax, rdi",
    "mov rcx, rdx",
    "rep movsb",
    "ret",
    "memset:",
    "mov r8, rdi",
    "mov eax, esi",
    "mov rcx, rdx",
    "rep stosb",
    "mov rax, r8",
    "ret",
    "memcmp:",
    "bcmp:",
    "xor eax, eax",
    "mov rcx, rdx",
    "repe cmpsb",
    "je 2f",
    "movzx eax, byte ptr [rdi - 1]",
    "movzx ecx, byte ptr [rsi - 1]",
    "sub eax, ecx",
    "2:",
    "ret",
    "strlen:",
    "mov rax, -1",
    "3:",
    "inc rax",
    "cmp byte ptr [rdi + rax], 0",
    "jne 3b",
    "ret",
    "rust_eh_personality:",
    "ud2",
);

// Debuggers and unwinders recognize a signal frame by this name and these instructions.
core::arch::global_asm!(
    ".globl __restore_rt",
    ".hidden __restore_rt",
    "nop",
    "__restore_rt:",
    "mov rax, 15",
    "syscall",
);

/// The kernel's `struct ucontext`.
#[repr(C)]
pub(crate) struct KernelUcontext {
    header: [u64; 5],
    general: [u64; 16],
    pub(crate) instruction_pointer: u64,
    others: [u64; 15],
    pub(crate) mask: u64,
}

impl KernelUcontext {
    const RAX: usize = 13;

    pub(crate) fn call_number(&self) -> u64 {
        self.general[Self::RAX]
    }

    pub(crate) fn arguments(&self) -> Arguments {
        // `rdi`, `rsi`, `rdx`, `r10`, `r8`, `r9`
        [8, 9, 12, 2, 0, 1].map(|index| self.general[index])
    }

    pub(crate) fn set_result(&mut self, result: i64) {
        self.general[Self::RAX] = result as u64;
    }
}

/// Valkey uses `rdtsc` only if it can read `/proc/cpuinfo`, which is hidden.
pub(crate) const COUNTER_EMULATOR: Option<super::CounterEmulator> = None;

/// Returns the address of a symbol, or 0 if the process does not define it.
macro_rules! weak_address {
    ($symbol:literal) => {{
        let address: u64;
        // SAFETY: The instruction only reads this library's global offset table.
        unsafe {
            core::arch::asm!(
                concat!(".weak ", $symbol),
                concat!("mov {}, qword ptr [rip + ", $symbol, "@GOTPCREL]"),
                out(reg) address,
                options(nostack, readonly),
            );
        }
        address
    }};
}
pub(crate) use weak_address;

/// Replaces a byte of code, and returns the old one. The processor keeps its caches coherent.
///
/// # Safety
/// The code must be writable, and no other thread may be running.
pub(crate) unsafe fn replace_code(address: u64, code: u8) -> u8 {
    // SAFETY: The caller guarantees it.
    unsafe { (address as *mut u8).replace(code) }
}

/// Jumps to the entry point of a program.
///
/// # Safety
/// The code and the stack must be as `execve` leaves them.
pub(crate) unsafe fn enter_program(entry: u64, stack: u64) -> ! {
    // SAFETY: The caller guarantees it. A zero in `rdx` means that there is no exit handler.
    unsafe {
        core::arch::asm!(
            "mov rsp, {stack}",
            "jmp {entry}",
            stack = in(reg) stack,
            entry = in(reg) entry,
            in("rdx") 0_u64,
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
        "test rdi, rdi",
        "jz 2f",
        "cmp byte ptr [rdi], {dot}",
        "jne 2f",
        "and esi, {other_flags}",
        "2:",
        "push rdi",
        "push rsi",
        // A third push aligns the stack.
        "push rsi",
        "call {libc_dlopen}",
        "pop rsi",
        "pop rsi",
        "pop rdi",
        "jmp rax",
        dot = const b'.',
        other_flags = const !RTLD_DEEPBIND,
        libc_dlopen = sym libc_dlopen,
    )
}
