//! The calls that ask about the machine. Every simulated machine gives the same answers, because
//! programs send them over the network.

use std::collections::BTreeMap;
use std::env::consts::ARCH;
use std::os::unix::ffi::OsStrExt;

use rebound_preload::abi::MAX_FDS;
use rustix::io::Errno;

use super::time::SECOND;
use super::{CallHandler, CallResult, Caller, SUCCESS, returning, system_calls};
use crate::error::unsupported;
use crate::memory::{Address, words_to_bytes};

pub(crate) const MACHINE_MEMORY_BYTES: u64 = 16 << 30;

pub(super) fn handlers<C: Caller>() -> Vec<CallHandler<C>> {
    system_calls! { caller: C;
        getrandom(to, count: usize) => {
            let bytes = caller.entropy().next_bytes(count.min(1 << 20));
            caller.succeed_with(to, &bytes).and(returning(bytes.len() as i64))
        },
        getrusage(_who: i32, to) => caller.succeed_with(to, &[0; size_of::<libc::rusage>()]),
        times(to) => caller.succeed_with(to, &[0; size_of::<libc::tms>()]),
        uname(to) => caller.succeed_with(to, &utsname_struct(caller.host_name())),
        sysinfo(to) => {
            let uptime = caller.clock() / SECOND;
            caller.succeed_with(to, &sysinfo_struct(uptime, caller.machine_memory_bytes()))
        },
        getrlimit(resource, old) => exchange_limit(caller, 0, resource, 0, old),
        setrlimit(resource, new) => exchange_limit(caller, 0, resource, new, 0),
        prlimit64(pid, resource, new, old) => exchange_limit(caller, pid, resource, new, old),
        // The machine has one processor, number 0.
        sched_getaffinity(_pid: u32, _size: usize, to) => {
            caller.succeed_with(to, &1_u64.to_le_bytes()).and(returning(8))
        },
        sched_setaffinity() => SUCCESS,
        getcpu(cpu, node) => caller.succeed_with(cpu, &[0; 4]).and(caller.succeed_with(node, &[0; 4])),
        getcwd(to, capacity: usize) => {
            let path = [caller.working_directory().as_os_str().as_bytes(), &[0]].concat();
            if capacity < path.len() {
                return Err(Errno::RANGE.into());
            }
            caller.succeed_with(to, &path).and(returning(path.len() as i64))
        },
    }
}

/// The soft and hard limits that a process has set, by resource.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResourceLimits(BTreeMap<u32, [u64; 2]>);

impl ResourceLimits {
    fn get(&self, resource: u32) -> [u64; 2] {
        let default = match resource as _ {
            libc::RLIMIT_STACK => 8 << 20,
            libc::RLIMIT_NOFILE => MAX_FDS as u64,
            _ => u64::MAX,
        };
        self.0.get(&resource).copied().unwrap_or([default; 2])
    }

    pub(crate) fn stack_bytes(&self) -> u64 {
        self.get(libc::RLIMIT_STACK as _)[0]
    }

    pub(crate) fn open_files(&self) -> u64 {
        self.get(libc::RLIMIT_NOFILE as _)[0]
    }
}

/// Applies the `struct rlimit` at `new` and writes the previous one to `old`. Either may be null.
fn exchange_limit(
    caller: &mut impl Caller,
    pid: u32,
    resource: u32,
    new: Address,
    old: Address,
) -> CallResult {
    if pid != 0 && pid != caller.process_id() {
        return unsupported("prlimit64 for another process");
    }
    let previous = caller.resource_limits().get(resource);
    if new != 0 {
        let [soft, hard] = caller.memory().read_words(new)?;
        if soft > hard {
            return Err(Errno::INVAL.into());
        }
        caller.resource_limits().0.insert(resource, [soft, hard]);
    }
    caller.succeed_with(old, &words_to_bytes(&previous))
}

/// Returns a `struct utsname`.
fn utsname_struct(host_name: &str) -> Vec<u8> {
    let fields = ["Linux", host_name, "6.1.0", "#1", ARCH, "(none)"];
    (fields
        .iter()
        .flat_map(|field| field.bytes().take(64).chain([0; 65]).take(65)))
    .collect()
}

/// Returns a `struct sysinfo` with `uptime` in seconds, and this much memory, all free.
fn sysinfo_struct(uptime: u64, bytes: u64) -> Vec<u8> {
    words_to_bytes(&[uptime, 0, 0, 0, bytes, bytes, 0, 0, 0, 0, 1, 0, 0, 1])
}
