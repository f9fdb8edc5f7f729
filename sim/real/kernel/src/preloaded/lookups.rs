//! A server's calls of `getaddrinfo`, which block its thread until the resolver has answered.

use std::net::Ipv4Addr;

use rebound_engine::Duration;
use rustix::io::Errno;

use super::EmulatedKernel;
use super::thread_scheduler::ThreadWait;
use crate::calls::{CallDisposition, CallResult, Caller};
use crate::error::errno_result;
use crate::memory::Address;

/// The default of `timeout` in resolv.conf.
const TIMEOUT: Duration = Duration::secs(5);
const MAX_NAME_BYTES: u64 = 255;

/// A query that times out unless it is [answered](EmulatedKernel::answer_lookup).
pub struct HostLookup {
    pub name: String,
    slot: usize,
}

impl EmulatedKernel {
    /// Serves the request `RESOLVE` of the current thread.
    pub(super) fn begin_lookup(&mut self, name: Address, length: u64) -> CallResult {
        if length > MAX_NAME_BYTES {
            return Err(Errno::NOENT.into());
        }

        let name = self.memory().read(name, length as usize)?;
        if name.eq_ignore_ascii_case(b"localhost") {
            return Ok(CallDisposition::Return(
                Ipv4Addr::LOCALHOST.to_bits().into(),
            ));
        }
        let name = String::from_utf8_lossy(&name).into_owned();
        self.lookups.push(HostLookup {
            name,
            slot: self.current_slot,
        });
        Ok(self.return_after(TIMEOUT, errno_result(Errno::AGAIN)))
    }

    /// Returns a query that a thread has made in the last call of [`run`](Self::run).
    pub fn take_lookup(&mut self) -> Option<HostLookup> {
        self.lookups.pop()
    }

    /// Ends a lookup after `latency`, unless it times out first. `None` means no such name.
    pub fn answer_lookup(
        &mut self,
        lookup: &HostLookup,
        address: Option<Ipv4Addr>,
        latency: Duration,
    ) {
        let arrival = self.clock() + latency.as_nanos();
        if let Some(thread) = &mut self.threads[lookup.slot]
            && arrival < thread.deadline
        {
            let result = address.map_or(errno_result(Errno::NOENT), |ip| ip.to_bits().into());
            thread.wait = ThreadWait::Done(result);
            thread.deadline = arrival;
        }
    }
}
