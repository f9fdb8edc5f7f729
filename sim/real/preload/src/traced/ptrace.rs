//! Safe wrappers of `ptrace` and `wait4`.
//!
//! The `nix` crate has these, but its signal type cannot hold the real-time signals that glibc and
//! the JVM send.

use std::io;

use crate::arch::Registers;
use crate::spawn::checked;
use crate::syscall::{self as sys, syscall};

// The requests of include/uapi/linux/ptrace.h.
const CONT: u64 = 7;
const SINGLESTEP: u64 = 9;
const DETACH: u64 = 17;
const SYSCALL: u64 = 24;
const SETOPTIONS: u64 = 0x4200;
const GETEVENTMSG: u64 = 0x4201;
const SETSIGINFO: u64 = 0x4203;
const GETREGSET: u64 = 0x4204;
const SETREGSET: u64 = 0x4205;
const SEIZE: u64 = 0x4206;
const INTERRUPT: u64 = 0x4207;
const GETSIGMASK: u64 = 0x420a;
const SETSIGMASK: u64 = 0x420b;

/// The reason that a traced thread has stopped or ended.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum TraceeStatus {
    /// It is about to make a system call that the filter traps.
    CallEntry,
    /// Linux has executed its system call.
    CallExit,
    /// It has created a thread or a process.
    Cloned,
    /// It has loaded another executable.
    Executed,
    /// It is about to receive this signal. With zero, [`Tracee::seize`] has stopped it.
    Signal(i32),
    /// It has exited.
    Exited,
    /// This signal has killed it.
    Killed(i32),
}

/// Waits until a traced thread of the process group that `leader` has founded stops or ends.
///
/// # Errors
/// If the group has no thread left.
pub fn wait_for_group(leader: Tracee) -> io::Result<(Tracee, TraceeStatus)> {
    wait(-leader.0)
}

/// Waits for a thread that the argument of `wait4` selects.
fn wait(selector: i32) -> io::Result<(Tracee, TraceeStatus)> {
    const WALL_WNOTHREAD: u64 = 0x6000_0000;
    let (selector, mut status) = (i64::from(selector) as u64, 0_i32);
    let thread = loop {
        // SAFETY: The kernel writes one `int`.
        match checked(unsafe {
            syscall(
                sys::WAIT4,
                [selector, &raw mut status as u64, WALL_WNOTHREAD],
            )
        }) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => break Tracee(result? as i32),
        }
    };

    // The fields are the fatal signal or 0x7f, the stop signal, and the `PTRACE_EVENT`.
    let status = match (status & 0x7f, status >> 8 & 0xff, status >> 16) {
        (0, ..) => TraceeStatus::Exited,
        (0x7f, _, 1..=3) => TraceeStatus::Cloned,
        (0x7f, _, 4) => TraceeStatus::Executed,
        (0x7f, _, 7) => TraceeStatus::CallEntry,
        (0x7f, _, 128) => TraceeStatus::Signal(0),
        (0x7f, 0x85, _) => TraceeStatus::CallExit,
        (0x7f, signal, _) => TraceeStatus::Signal(signal),
        (signal, ..) => TraceeStatus::Killed(signal),
    };
    Ok((thread, status))
}

/// The real ID of a thread that the calling thread traces. Every method fails if it has ended, and
/// all but [`send_signal`](Self::send_signal) unless it is stopped.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tracee(i32);

impl Tracee {
    pub(crate) fn new(real_id: i32) -> Tracee {
        Tracee(real_id)
    }

    /// Returns the ID that Linux has given the thread.
    pub fn real_id(self) -> i32 {
        self.0
    }

    /// # Safety
    /// If the request takes a pointer, `data` must point to a value of the right size.
    unsafe fn request(self, request: u64, address: u64, data: u64) -> io::Result<()> {
        // SAFETY: A tracee has its own memory, and the caller vouches for `data`.
        checked(unsafe { syscall(sys::PTRACE, [request, self.0 as u64, address, data]) }).map(drop)
    }

    /// Traces all descendants too, reports every [`TraceeStatus`], and makes Linux kill the tracees
    /// when the calling thread ends.
    pub fn trace_descendants(self) -> io::Result<()> {
        // `EXITKILL`, and `TRACE` with `SECCOMP`, `EXEC`, `CLONE`, `VFORK`, `FORK` and `SYSGOOD`.
        const OPTIONS: u64 = 0x10_009f;
        // SAFETY: The request takes no pointer.
        unsafe { self.request(SETOPTIONS, 0, OPTIONS) }
    }

    /// Continues the thread, and delivers `signal` unless that is zero.
    pub fn resume(self, signal: i32) -> io::Result<()> {
        // SAFETY: The request takes no pointer.
        unsafe { self.request(CONT, 0, signal as u64) }
    }

    /// Continues the thread until the end of its system call.
    pub fn resume_call(self) -> io::Result<()> {
        // SAFETY: The request takes no pointer.
        unsafe { self.request(SYSCALL, 0, 0) }
    }

    /// Begins to trace a running thread, and stops it.
    pub fn seize(real_id: i32) -> io::Result<(Tracee, TraceeStatus)> {
        for request in [SEIZE, INTERRUPT] {
            // SAFETY: The requests take no pointer.
            unsafe { Tracee(real_id).request(request, 0, 0) }?;
        }
        wait(real_id)
    }

    /// Stops tracing the thread, and delivers `signal` unless that is zero.
    pub fn detach(self, signal: i32) -> io::Result<()> {
        // SAFETY: The request takes no pointer.
        unsafe { self.request(DETACH, 0, signal as u64) }
    }

    /// Executes one instruction, after which the status is normally `SIGTRAP`.
    pub fn step(self) -> io::Result<TraceeStatus> {
        // SAFETY: The request takes no pointer.
        unsafe { self.request(SINGLESTEP, 0, 0) }?;
        self.wait()
    }

    /// Waits until the running thread stops or ends. Linux reports the end of a process's first thread
    /// only after the others have been reaped.
    pub fn wait(self) -> io::Result<TraceeStatus> {
        Ok(wait(self.0)?.1)
    }

    /// Reads or writes the register set with the ELF note type `set`.
    ///
    /// # Safety
    /// The `bytes` at `address` must be valid for the request.
    unsafe fn transfer(self, request: u64, set: u64, address: u64, bytes: u64) -> io::Result<()> {
        let mut buffer = [address, bytes];
        // SAFETY: The kernel updates the `struct iovec`, and accesses no more than its length.
        unsafe { self.request(request, set, &raw mut buffer as u64) }
    }

    /// Reads the floating-point and vector registers, in the fullest form that the processor has.
    pub fn vector_registers(self) -> io::Result<Vec<u8>> {
        const BYTES: u64 = 16 << 10;
        const NT_PRFPREG: u64 = 2;
        let mut state = vec![0_u8; BYTES as usize];
        let address = state.as_mut_ptr() as u64;
        // SAFETY: The buffer has that size.
        let read = |set| unsafe { self.transfer(GETREGSET, set, address, BYTES) };

        read(Registers::EXTENDED_VECTOR_SET).or_else(|_| read(NT_PRFPREG))?;
        Ok(state)
    }

    /// Replaces the set of signals that the thread blocks.
    pub fn set_signal_mask(self, mask: u64) -> io::Result<()> {
        // SAFETY: The kernel reads eight bytes.
        unsafe { self.request(SETSIGMASK, 8, &raw const mask as u64) }
    }

    /// Reads the thread's registers.
    pub fn registers(self) -> io::Result<Registers> {
        let mut registers = Registers::default();
        let mut address = &raw mut registers as u64;
        for (set, bytes) in Registers::SETS {
            // SAFETY: The structure consists of these sets, and any bytes are valid in it.
            unsafe { self.transfer(GETREGSET, set, address, bytes) }?;
            address += bytes;
        }
        Ok(registers)
    }

    /// Replaces the thread's registers.
    pub fn set_registers(self, registers: &Registers) -> io::Result<()> {
        let mut address = std::ptr::from_ref(registers) as u64;
        for (set, bytes) in Registers::SETS {
            // SAFETY: The structure consists of these sets, which the kernel only reads.
            unsafe { self.transfer(SETREGSET, set, address, bytes) }?;
            address += bytes;
        }
        Ok(())
    }

    /// Returns the new thread after [`TraceeStatus::Cloned`].
    pub fn new_child(self) -> io::Result<Tracee> {
        let mut id = 0_u64;
        // SAFETY: The kernel writes an `unsigned long`.
        unsafe { self.request(GETEVENTMSG, 0, &raw mut id as u64) }.map(|()| Tracee(id as i32))
    }

    /// Returns the set of signals that the thread blocks.
    pub fn signal_mask(self) -> io::Result<u64> {
        let mut mask = 0_u64;
        // SAFETY: The kernel writes eight bytes.
        unsafe { self.request(GETSIGMASK, 8, &raw mut mask as u64) }.map(|()| mask)
    }

    /// Replaces the `siginfo_t` after [`TraceeStatus::Signal`].
    pub fn set_signal_info(self, info: &[u8; 128]) -> io::Result<()> {
        // SAFETY: The kernel reads a `siginfo_t`, which has 128 bytes.
        unsafe { self.request(SETSIGINFO, 0, info.as_ptr() as u64) }
    }

    /// Queues a signal for the thread. `SIGKILL` ends its whole process.
    pub fn send_signal(self, signal: i32) -> io::Result<()> {
        // SAFETY: The call affects no memory of this process.
        checked(unsafe { syscall(sys::TKILL, [self.0 as u64, signal as u64]) }).map(drop)
    }
}
