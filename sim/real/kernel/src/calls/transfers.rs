//! Reads and writes of sockets, pipes and other emulated files.

use std::os::fd::RawFd;

use rustix::io::Errno;

use super::sockets::{read_destination, socket_at, write_address};
use super::{CallHandler, CallResult, Caller, SUCCESS, interfaces, returning, system_calls};
use crate::error::CallError;
use crate::files::{
    EmulatedFileKind, FileId, READABLE, ReceivedMessage, SocketDestination, WRITABLE,
};
use crate::memory::{RemoteBuffer, TRANSFER_LIMIT};

pub(super) fn handlers<C: Caller>() -> Vec<CallHandler<C>> {
    system_calls! { caller: C;
        read(fd, address, length) => read(caller, fd, &[RemoteBuffer { address, length }]),
        readv(fd, list, count) => {
            let buffers = caller.memory().read_buffer_list(list, count)?;
            read(caller, fd, &buffers)
        },
        write(fd, address, length) => write(caller, fd, vec![RemoteBuffer { address, length }]),
        writev(fd, list, count) => {
            let buffers = caller.memory().read_buffer_list(list, count)?;
            write(caller, fd, buffers)
        },
        recvfrom(fd, address, length, flags, source, source_size) => {
            let id = socket_at(caller, fd)?;
            let buffers = [RemoteBuffer { address, length }];
            receive(caller, id, &buffers, flags, |caller, message| {
                write_address(caller, message.source.as_ref(), source, source_size)
            })
        },
        sendto(fd, address, length, flags, to, to_size) => {
            let id = socket_at(caller, fd)?;
            let buffers = vec![RemoteBuffer { address, length }];
            let destination = read_destination(caller, id, to, to_size)?;
            send(caller, id, &SendRequest { buffers, flags, destination, ..Default::default() })
        },
    }
}

/// The arguments of any form of `write`.
#[derive(Default)]
pub(super) struct SendRequest {
    pub(super) buffers: Vec<RemoteBuffer>,
    /// The `MSG_` flags.
    pub(super) flags: i32,
    pub(super) destination: Option<SocketDestination>,
    /// The descriptors of `SCM_RIGHTS`.
    pub(super) descriptors: Vec<RawFd>,
}

pub(crate) fn total_length(buffers: &[RemoteBuffer]) -> usize {
    buffers.iter().map(|buffer| buffer.length).sum()
}

fn read(caller: &mut impl Caller, fd: RawFd, buffers: &[RemoteBuffer]) -> CallResult {
    match caller.emulated_file(fd)? {
        None => caller.read_real_file(fd),
        Some(id) if caller.files().access_mode(id) == libc::O_WRONLY => Err(Errno::BADF.into()),
        Some(_) if total_length(buffers) == 0 => SUCCESS,
        Some(id) => receive(caller, id, buffers, 0, |_, _| Ok(())),
    }
}

/// Reads up to `capacity` bytes from an emulated file of any kind, without blocking.
fn next_message(
    caller: &mut impl Caller,
    id: FileId,
    capacity: usize,
    peeks: bool,
) -> Result<ReceivedMessage, Errno> {
    let bytes = match &mut caller.files().get(id).kind {
        EmulatedFileKind::Random => caller.entropy().next_bytes(capacity),
        EmulatedFileKind::Counter(counter) if capacity >= size_of::<u64>() => {
            counter.take()?.to_le_bytes().to_vec()
        }
        &mut EmulatedFileKind::Signals { mask, .. }
            if capacity >= size_of::<libc::signalfd_siginfo>() =>
        {
            caller.take_signal(mask).ok_or(Errno::AGAIN)?
        }
        EmulatedFileKind::Counter(_)
        | EmulatedFileKind::Signals { .. }
        | EmulatedFileKind::Process { .. }
        | EmulatedFileKind::Epoll(_) => return Err(Errno::INVAL),
        EmulatedFileKind::Socket
        | EmulatedFileKind::Listener(_)
        | EmulatedFileKind::Stream(_)
        | EmulatedFileKind::Datagram(_)
        | EmulatedFileKind::NamedPipe(_) => {
            return caller.files().take_message(id, capacity, peeks);
        }
    };
    Ok(bytes.into())
}

/// Fills `buffers` from a file. `describe` writes the call's other results, and may take the
/// message's attachment.
pub(super) fn receive<C: Caller>(
    caller: &mut C,
    id: FileId,
    buffers: &[RemoteBuffer],
    flags: i32,
    describe: impl FnOnce(&mut C, &mut ReceivedMessage) -> Result<(), CallError>,
) -> CallResult {
    // A blocked call is attempted again, and continues after the bytes that it has received.
    let done = caller.progress().transferred;
    let wanted = total_length(buffers);
    let capacity = wanted.saturating_sub(done).min(TRANSFER_LIMIT);

    // The bytes must stay in the stream if they cannot be stored.
    let has_null_buffer = buffers
        .iter()
        .any(|buffer| buffer.address == 0 && buffer.length > 0);
    if has_null_buffer && caller.files().has_input(id) {
        return Err(Errno::FAULT.into());
    }

    let mut message = match next_message(caller, id, capacity, flags & libc::MSG_PEEK != 0) {
        Err(Errno::AGAIN) => return caller.block_on_file(id, READABLE, flags),
        result => result?,
    };
    caller.memory().scatter(buffers, done, &message.bytes)?;

    let can_continue = !message.bytes.is_empty()
        && message.attachment.is_none()
        && caller.files().get(id).socket_type == libc::SOCK_STREAM;
    describe(caller, &mut message)?;
    if let Some(unwanted) = message.attachment {
        // Descriptors that the call has not taken are closed.
        caller.receive_descriptors(unwanted, 0, false)?;
    }

    let done = done + message.bytes.len();
    let waits_for_all = flags & (libc::MSG_WAITALL | libc::MSG_PEEK) == libc::MSG_WAITALL;
    if waits_for_all && can_continue && done < wanted {
        caller.progress().transferred = done;
        return caller.block_on_file(id, READABLE, flags);
    }

    // With `MSG_TRUNC`, the result includes the bytes that did not fit.
    let truncated = if flags & libc::MSG_TRUNC == 0 {
        0
    } else {
        message.truncated_bytes
    };
    returning((done + truncated) as i64)
}

fn write(caller: &mut impl Caller, fd: RawFd, buffers: Vec<RemoteBuffer>) -> CallResult {
    let Some(id) = caller.emulated_file(fd)? else {
        return caller.write_real_file(fd, total_length(&buffers));
    };
    if caller.files().counter(id).is_some() {
        let bytes = caller.memory().gather(&buffers, 0)?;
        let amount = u64::from_le_bytes(*bytes.first_chunk().ok_or(Errno::INVAL)?);
        return match caller.files().write_counter(id, amount) {
            Err(Errno::AGAIN) => caller.block_on_file(id, WRITABLE, 0),
            result => returning(result? as i64),
        };
    }
    send(
        caller,
        id,
        &SendRequest {
            buffers,
            ..SendRequest::default()
        },
    )
}

fn send_datagram(caller: &mut impl Caller, id: FileId, request: &SendRequest) -> CallResult {
    let bytes = caller.memory().gather(&request.buffers, 0)?;
    if caller.files().get(id).family == libc::AF_NETLINK {
        let answer = interfaces::answer_netlink(caller.files().address(), &bytes)?;
        caller.files().receive_datagram(id, &answer);
    } else if let Some(receiver) =
        caller
            .files()
            .send_datagram(id, request.destination.as_ref(), &bytes)?
        && !request.descriptors.is_empty()
    {
        let attachment = caller.attach_descriptors(&request.descriptors, receiver)?;
        caller.files().attach_to_last_datagram(receiver, attachment);
    }
    returning(bytes.len() as i64)
}

/// Writes to a file. A blocking call is attempted until all of its bytes are written.
pub(super) fn send(caller: &mut impl Caller, id: FileId, request: &SendRequest) -> CallResult {
    if caller.files().datagram_socket(id).is_some() {
        return send_datagram(caller, id, request);
    }

    let done = caller.progress().transferred;
    let total = total_length(&request.buffers);
    if caller.files().lacks_room(id, total) {
        return caller.block_on_file(id, WRITABLE, request.flags);
    }

    let bytes = caller.memory().gather(&request.buffers, done)?;
    let count = match caller.files().write(id, &bytes) {
        Ok(count) => count,
        Err(_) if done > 0 => return returning(done as i64),
        Err(errno) => return fail_write(caller, errno, request.flags),
    };

    // On a Unix domain socket, the first bytes of a call begin a record, which carries the
    // descriptors.
    if done == 0
        && count > 0
        && let Some(receiver) = caller.files().unix_peer(id)
    {
        let attachment = if request.descriptors.is_empty() {
            None
        } else {
            Some(caller.attach_descriptors(&request.descriptors, receiver)?)
        };
        caller.files().announce_record(receiver, count, attachment);
    }

    caller.progress().transferred += count;
    let is_over = done + count >= total || !caller.may_block(id, request.flags);
    let result = is_over.then_some((done + count) as i64);
    // `pace_write` suspends the thread if the write takes virtual time.
    match (caller.pace_write(count, result), result) {
        (Some(suspended), _) => Ok(suspended),
        (None, Some(result)) => returning(result),
        (None, None) => caller.block_on_file(id, WRITABLE, request.flags),
    }
}

pub(crate) fn fail_write(caller: &mut impl Caller, errno: Errno, flags: i32) -> CallResult {
    if errno == Errno::PIPE && flags & libc::MSG_NOSIGNAL == 0 {
        caller.on_broken_pipe()?;
    }
    Err(errno.into())
}
