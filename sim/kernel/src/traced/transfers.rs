//! The calls with which a traced program reads and writes.

use std::mem::offset_of;

use rustix::io::Errno;
use syscalls::Sysno;

use super::TracedKernel;
use super::calls::{CallDisposition, PASS_TO_LINUX, SUCCESS, TracedCallResult, unsupported};
use super::error::TracedCallError;
use super::scheduler::AwaitedKernelEvent;
use super::signals::QueuedSignal;
use crate::FileId;
use crate::files::{EmulatedFileKind, READABLE, WRITABLE};
use crate::memory::{RemoteBuffer, TRANSFER_LIMIT};
use crate::scheduler::NEVER;

/// The arguments of any form of `read` or `write`.
#[derive(Default)]
struct TransferRequest {
    buffers: Vec<RemoteBuffer>,
    /// The `MSG_` flags.
    flags: i32,
    /// The address of the peer's `struct sockaddr`, or zero, and that of its length.
    peer: [u64; 2],
}

impl TransferRequest {
    fn length(&self) -> usize {
        self.buffers.iter().map(|buffer| buffer.length).sum()
    }
}

impl TracedKernel {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    pub(super) fn transfer_call(
        &mut self,
        number: Sysno,
        arguments: [u64; 6],
    ) -> Option<TracedCallResult> {
        match number {
            Sysno::read | Sysno::readv | Sysno::recvfrom | Sysno::recvmsg => {
                Some(self.read(number, arguments))
            }
            Sysno::write
            | Sysno::writev
            | Sysno::sendto
            | Sysno::sendmsg
            | Sysno::pwrite64
            | Sysno::pwritev => Some(self.write(number, arguments)),
            _ => None,
        }
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    fn decode_transfer(
        &self,
        number: Sysno,
        [_, address, count, flags, peer, peer_size]: [u64; 6],
    ) -> Result<TransferRequest, TracedCallError> {
        let (memory, mut request) = (self.memory(), TransferRequest::default());
        let single = RemoteBuffer {
            address,
            length: count as usize,
        };
        request.buffers = match number {
            Sysno::readv | Sysno::writev | Sysno::pwritev => {
                memory.read_buffer_list(address, count)?
            }
            Sysno::recvfrom | Sysno::sendto => {
                (request.flags, request.peer) = (flags as i32, [peer, peer_size]);
                vec![single]
            }
            Sysno::recvmsg | Sysno::sendmsg => {
                let [peer, _, list, parts, _, control_bytes] = memory.read_words(address)?;
                if number == Sysno::sendmsg && control_bytes != 0 {
                    return unsupported("sendmsg with ancillary data");
                }
                request.flags = count as i32;
                request.peer = [peer, address + offset_of!(libc::msghdr, msg_namelen) as u64];
                memory.read_buffer_list(list, parts)?
            }
            _ => vec![single],
        };
        Ok(request)
    }

    fn may_block(&mut self, id: FileId, flags: i32) -> bool {
        flags & libc::MSG_DONTWAIT == 0 && !self.files.get(id).nonblocking
    }

    /// Suspends the current call until a file is ready, unless the file or the flags forbid that. A
    /// call that cannot wait any longer returns the bytes that it has transferred, if any.
    pub(super) fn block_on_file(
        &mut self,
        id: FileId,
        events: u32,
        flags: i32,
    ) -> TracedCallResult {
        let deadline = match self.files.get(id).timeouts[usize::from(events == WRITABLE)] {
            0 => NEVER,
            timeout => self.deadline_after(timeout),
        };
        let gives_up = !self.may_block(id, flags) || self.has_timed_out(deadline);
        let transferred = self.thread().progress.transferred;
        if transferred > 0 && (gives_up || self.interrupting_signal()?.is_some()) {
            Ok(CallDisposition::Return(transferred as i64))
        } else if gives_up {
            Err(Errno::AGAIN.into())
        } else {
            self.block_restartable(AwaitedKernelEvent::Files(vec![(id, events)]))
        }
    }

    fn read(&mut self, number: Sysno, arguments: [u64; 6]) -> TracedCallResult {
        let Some(id) = self.emulated_file(arguments[0])? else {
            return PASS_TO_LINUX;
        };
        let (request, done) = (
            self.decode_transfer(number, arguments)?,
            self.thread().progress.transferred,
        );
        let capacity = request.length().saturating_sub(done).min(TRANSFER_LIMIT);
        if capacity == 0 && number == Sysno::read {
            return SUCCESS;
        }
        let result = if let EmulatedFileKind::Random = self.files.get(id).kind {
            Ok(self.entropy.next_bytes(capacity))
        } else if let Some(counter) = self.files.counter(id) {
            counter.take().map(|value| value.to_le_bytes().to_vec())
        } else if request.flags & libc::MSG_PEEK != 0 {
            self.files.peek(id, capacity)
        } else {
            self.files.read(id, capacity)
        };
        let bytes = match result {
            Err(Errno::AGAIN) => return self.block_on_file(id, READABLE, request.flags),
            result => result?,
        };
        self.memory().scatter(&request.buffers, done, &bytes)?;
        let [source, size] = request.peer;
        match self.files.get(id).family {
            libc::AF_NETLINK => self.write_non_ip_address(id, source, size)?,
            _ => self.socket_of(id).write_source(source, size)?,
        }
        if number == Sysno::recvmsg {
            // Clears `msg_controllen` and `msg_flags`.
            let control_length = arguments[1] + offset_of!(libc::msghdr, msg_controllen) as u64;
            self.memory().write(control_length, &[0; 12])?;
        }
        let (done, fills) = (
            done + bytes.len(),
            request.flags & (libc::MSG_WAITALL | libc::MSG_PEEK) == libc::MSG_WAITALL,
        );
        if fills && !bytes.is_empty() && done < request.length() {
            self.thread().progress.transferred = done;
            return self.block_on_file(id, READABLE, request.flags);
        }
        Ok(CallDisposition::Return(done as i64))
    }

    fn write(&mut self, number: Sysno, arguments: [u64; 6]) -> TracedCallResult {
        let (request, done) = (
            self.decode_transfer(number, arguments)?,
            self.thread().progress.transferred,
        );
        let Some(id) = self.emulated_file(arguments[0])? else {
            self.filesystem
                .count_written_bytes(request.length() as u64)?;
            return PASS_TO_LINUX;
        };
        if matches!(number, Sysno::pwrite64 | Sysno::pwritev) {
            return Err(Errno::SPIPE.into());
        }
        let bytes = self.memory().gather(&request.buffers, done)?;
        if self.files.counter(id).is_some() {
            let amount = bytes.first_chunk().ok_or(Errno::INVAL)?;
            self.files.add_to_counter(id, u64::from_le_bytes(*amount));
            return Ok(CallDisposition::Return(8));
        }
        if self.files.get(id).family == libc::AF_NETLINK {
            let answer = self.answer_netlink(&bytes)?;
            self.files.receive_datagram(id, &answer);
            return Ok(CallDisposition::Return(bytes.len() as i64));
        }
        self.socket_of(id).set_destination(request.peer[0])?;
        let output_before = self.files.output.len();
        let done = match self.files.write(id, &bytes) {
            Ok(count) => done + count,
            Err(Errno::AGAIN) => done,
            Err(errno) => {
                // The table reports a failed write for the sake of servers. It was never sent.
                self.files.output.truncate(output_before);
                if errno == Errno::PIPE && request.flags & libc::MSG_NOSIGNAL == 0 {
                    self.signal_thread(self.current_tid, QueuedSignal::of_kernel(libc::SIGPIPE))?;
                }
                return Err(errno.into());
            }
        };
        if done >= request.length() {
            return Ok(CallDisposition::Return(done as i64));
        }
        self.thread().progress.transferred = done;
        self.block_on_file(id, WRITABLE, request.flags)
    }
}
