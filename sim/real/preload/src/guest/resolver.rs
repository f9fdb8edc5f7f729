//! Overrides `getaddrinfo`, so that the simulator resolves a server's host names.
//!
//! glibc's own resolver reads the real clock through the vDSO, and derives its timeouts from it.

use core::ffi::{CStr, c_char, c_void};
use core::sync::atomic::{AtomicPtr, Ordering::Relaxed};

use super::scheduling::request;
use super::{runtime, start};
use crate::abi::request::RESOLVE;
use crate::syscall::EAGAIN;

/// The default of `attempts` in resolv.conf.
const ATTEMPTS: usize = 2;
const AI_NUMERICHOST: i32 = 4;
const EAI_NONAME: i32 = -2;
const EAI_AGAIN: i32 = -3;

/// The hints are a `struct addrinfo`, whose first field holds the flags.
type GetAddrInfo = unsafe extern "C" fn(*const c_char, u64, *const i32, u64) -> i32;

/// Returns libc's own function.
fn libc_getaddrinfo() -> GetAddrInfo {
    static ADDRESS: AtomicPtr<c_void> = AtomicPtr::new(core::ptr::null_mut());
    if ADDRESS.load(Relaxed).is_null() {
        ADDRESS.store(runtime::libc_function(c"getaddrinfo"), Relaxed);
    }
    // SAFETY: libc's function has this signature.
    unsafe { core::mem::transmute::<*mut c_void, GetAddrInfo>(ADDRESS.load(Relaxed)) }
}

/// Returns whether libc would send a query for `host`, which it does not for an IP address or `*`.
fn is_name(host: &[u8]) -> bool {
    host.iter().any(u8::is_ascii_alphabetic) && host.iter().all(|byte| *byte != b':')
}

/// Spells an IPv4 address as one hexadecimal number, which libc accepts as a numeric host.
fn numeric_host(address: u32) -> [u8; 11] {
    let mut text = *b"0x00000000\0";
    for (place, digit) in text[2..10].iter_mut().rev().enumerate() {
        *digit = b"0123456789abcdef"[(address >> (4 * place)) as usize & 0xf];
    }
    text
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getaddrinfo(
    host: *const c_char,
    service: u64,
    hints: *const i32,
    result: u64,
) -> i32 {
    // SAFETY: The arguments are the caller's, except for a host that is a C string.
    let forward = |host| unsafe { libc_getaddrinfo()(host, service, hints, result) };
    let Some(shared) = start::shared().filter(|_| !host.is_null()) else {
        return forward(host);
    };

    // SAFETY: The caller passes a C string, and hints that are null or valid.
    let (name, flags) = unsafe { (CStr::from_ptr(host).to_bytes(), hints.as_ref()) };
    if !is_name(name) || flags.is_some_and(|flags| flags & AI_NUMERICHOST != 0) {
        return forward(host);
    }

    // The C library builds the result, from the numeric address that the simulator returns.
    for _ in 0..ATTEMPTS {
        let answer = request(shared, RESOLVE, [host as u64, name.len() as u64]);
        if let Ok(address) = u32::try_from(answer) {
            return forward(numeric_host(address).as_ptr().cast());
        } else if answer != -EAGAIN {
            return EAI_NONAME;
        }
    }
    EAI_AGAIN
}
