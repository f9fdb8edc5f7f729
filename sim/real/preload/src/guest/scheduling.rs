//! Forwards a server's system calls to the simulator, and creates threads and child processes.

use core::ffi::c_void;
use core::sync::atomic::{AtomicPtr, AtomicU64, Ordering::Relaxed};

use super::{runtime, signals, start};
use crate::abi::{HandOffFutex, MAX_THREADS, RESTART, SharedMemoryLayout, request::*};
use crate::syscall::{self as sys, Arguments, arguments, syscall};

const FUTEX_WAIT: u64 = 0;
const FUTEX_WAKE: u64 = 1;

fn futex(futex: &HandOffFutex, operation: u64, value: u32) {
    let word = futex.word().as_ptr() as u64;
    // SAFETY: The word is valid, and neither operation writes to it.
    unsafe { syscall(sys::FUTEX, [word, operation, value.into()]) };
}

/// Sleeps until the simulator lets the thread in `slot` run.
pub(super) fn park(shared: &SharedMemoryLayout, slot: usize) {
    while !shared.to_thread[slot].try_take() {
        futex(&shared.to_thread[slot], FUTEX_WAIT, HandOffFutex::SLEEPING);
    }
}

/// Has the simulator carry out a call. Other threads and servers may run before this returns.
///
/// # Safety
/// The arguments must be valid for the call, because the simulator writes its results to the
/// addresses among them.
pub(super) unsafe fn call(shared: &SharedMemoryLayout, number: u64, arguments: Arguments) -> i64 {
    loop {
        // Only the scheduled thread runs, so this is the caller's own slot.
        let slot = shared.thread.load(Relaxed) as usize;
        shared.call.store(number, Relaxed);
        for (register, argument) in shared.arguments.iter().zip(arguments) {
            register.store(argument, Relaxed);
        }
        if shared.to_simulator.grant() {
            futex(&shared.to_simulator, FUTEX_WAKE, 1);
        }
        park(shared, slot);
        // A signal handler makes calls of its own, which overwrite the result.
        let result = shared.result.load(Relaxed);
        signals::deliver_pending(shared);
        if result != RESTART {
            return result;
        }
    }
}

/// Makes a [`request`](crate::abi::request). The simulator writes to no address for any of them.
pub(super) fn request<const N: usize>(
    shared: &SharedMemoryLayout,
    number: u64,
    given: [u64; N],
) -> i64 {
    assert!(number >= HELLO, "a system call needs `call`");
    // SAFETY: A request is valid with any arguments. The simulator reads through `/proc`, where a
    // bad address is an error.
    unsafe { call(shared, number, arguments(given)) }
}

/// The address of the `futex` call that each thread slot is in, or 0.
static FUTEXES_IN_USE: [AtomicU64; MAX_THREADS] = [const { AtomicU64::new(0) }; MAX_THREADS];

/// Carries out the server's `futex`. A thread that has waited for a mutex wakes the next waiter when
/// it unlocks. A wake-up without a waiter returns at once, which saves two context switches.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn server_futex(shared: &SharedMemoryLayout, arguments: Arguments) -> i64 {
    const WAKE_PRIVATE: u32 = 129;
    let [address, operation, ..] = arguments;
    let is_in_use = |futex: &AtomicU64| futex.load(Relaxed) == address;
    if operation as u32 == WAKE_PRIVATE && !FUTEXES_IN_USE.iter().any(is_in_use) {
        return 0;
    }
    let own = &FUTEXES_IN_USE[shared.thread.load(Relaxed) as usize];
    // A signal handler may have interrupted another wait, which is repeated afterwards.
    let interrupted = own.swap(address, Relaxed);
    // SAFETY: The caller guarantees it.
    let result = unsafe { call(shared, sys::FUTEX, arguments) };
    own.store(interrupted, Relaxed);
    result
}

/// Ends the run because the real machine failed with `errno`.
pub(super) fn exhausted(shared: &SharedMemoryLayout, errno: i64) -> ! {
    request(shared, EXHAUSTED, [errno as u64]);
    runtime::abort("the simulator resumed a failed process\n")
}

/// Has the kernel kill this process when its parent dies, so that it never outlives Rebound.
pub(super) fn die_with_parent() {
    // SAFETY: The call only changes an attribute of the process.
    unsafe { syscall(sys::PRCTL, [sys::PR_SET_PDEATHSIG, sys::SIGKILL]) };
}

/// Forks. The child sleeps until it is scheduled.
///
/// # Safety
/// The arguments must be those of a `clone` that does not share memory.
pub(super) unsafe fn fork(shared: &SharedMemoryLayout, arguments: Arguments) -> i64 {
    // The child cannot ask for its slot, because it must not run before it is scheduled.
    let slot = request(shared, RESERVE_CHILD, []);
    // SAFETY: The child continues on a copy of this stack, as after `fork`.
    let pid = unsafe { syscall(sys::CLONE, arguments) };
    if pid < 0 {
        exhausted(shared, -pid);
    }
    if pid > 0 {
        return request(shared, FORKED, [slot as u64, pid as u64]);
    }
    // `fork` clears the parent-death signal.
    die_with_parent();
    park(shared, slot as usize);
    signals::deliver_pending(shared);
    0
}

type StartRoutine = unsafe extern "C" fn(*mut c_void) -> *mut c_void;
type PthreadCreate = unsafe extern "C" fn(u64, u64, StartRoutine, *mut c_void) -> i32;

/// The start routine and its argument for each thread slot.
static THREAD_STARTS: [[AtomicPtr<c_void>; 2]; MAX_THREADS] =
    [const { [const { AtomicPtr::new(core::ptr::null_mut()) }; 2] }; MAX_THREADS];

/// Creates a thread that sleeps until it is scheduled.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    thread: u64,
    attributes: u64,
    routine: StartRoutine,
    argument: *mut c_void,
) -> i32 {
    let create = runtime::libc_function(c"pthread_create");
    // SAFETY: libc's function has this signature.
    let create = unsafe { core::mem::transmute::<*mut c_void, PthreadCreate>(create) };
    let Some(shared) = start::shared() else {
        // SAFETY: The arguments are the caller's.
        return unsafe { create(thread, attributes, routine, argument) };
    };
    let slot = request(shared, NEW_THREAD, []) as usize;
    THREAD_STARTS[slot][0].store(routine as *mut c_void, Relaxed);
    THREAD_STARTS[slot][1].store(argument, Relaxed);
    // SAFETY: `run_thread` calls the caller's routine with the caller's argument.
    let errno = unsafe { create(thread, attributes, run_thread, slot as *mut c_void) };
    if errno != 0 {
        exhausted(shared, errno.into());
    }
    0
}

unsafe extern "C" fn run_thread(slot: *mut c_void) -> *mut c_void {
    let Some(shared) = start::shared() else {
        runtime::abort("a thread has started outside the simulation\n")
    };
    // SAFETY: The call takes no arguments.
    let real_id = unsafe { syscall(sys::GETTID, []) };
    shared.real_thread_ids[slot as usize].store(real_id as i32, Relaxed);
    park(shared, slot as usize);
    let [routine, argument] = &THREAD_STARTS[slot as usize];
    // SAFETY: `pthread_create` stored a start routine and its argument in this slot.
    unsafe {
        let routine = core::mem::transmute::<*mut c_void, StartRoutine>(routine.load(Relaxed));
        routine(argument.load(Relaxed))
    }
}

/// Ends the calling thread. The simulator runs no other until Linux has removed it.
pub(super) fn exit_thread(shared: &SharedMemoryLayout) -> i64 {
    shared.call.store(THREAD_RETURNED, Relaxed);
    if shared.to_simulator.grant() {
        futex(&shared.to_simulator, FUTEX_WAKE, 1);
    }
    // SAFETY: The C library has asked for this call, so it has finished with the thread.
    unsafe { syscall(sys::EXIT, [0]) }
}
