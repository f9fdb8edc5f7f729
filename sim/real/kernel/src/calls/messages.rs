//! `sendmsg` and `recvmsg`, which can pass descriptors over a Unix domain socket.

use std::mem::offset_of;
use std::os::fd::RawFd;

use rustix::io::Errno;

use super::sockets::{read_destination, socket_at, write_address};
use super::transfers::{SendRequest, receive, send};
use super::{CallDisposition, CallHandler, CallResult, Caller, returning, system_calls};
use crate::error::{CallError, unsupported};
use crate::memory::{Address, words_to_bytes};

const CONTROL_HEADER_BYTES: u64 = size_of::<libc::cmsghdr>() as u64;
const FD_BYTES: u64 = size_of::<RawFd>() as u64;
/// The fields `cmsg_level` and `cmsg_type` of a control message with descriptors, as one word.
const RIGHTS: u64 = libc::SOL_SOCKET as u64 | (libc::SCM_RIGHTS as u64) << 32;

pub(super) fn handlers<C: Caller>() -> Vec<CallHandler<C>> {
    system_calls! { caller: C;
        sendmsg(fd, header, flags) => send_message(caller, fd, header, flags),
        sendmmsg(fd, headers, count, flags) => send_datagrams(caller, fd, headers, count, flags),
        recvmsg(fd, header, flags) => receive_message(caller, fd, header, flags),
        recvmmsg(fd, headers, count, flags) => receive_first(caller, fd, headers, count, flags),
    }
}

/// Returns the descriptors in a list of control messages.
fn read_rights(caller: &impl Caller, control: Address, size: u64) -> Result<Vec<RawFd>, CallError> {
    let mut offset = 0;
    let mut descriptors = Vec::new();
    while offset + CONTROL_HEADER_BYTES <= size {
        let [length, kind] = caller.memory().read_words(control + offset)?;
        if !(CONTROL_HEADER_BYTES..=size - offset).contains(&length) {
            return Err(Errno::INVAL.into());
        }
        if kind != RIGHTS {
            return unsupported("sendmsg with ancillary data other than SCM_RIGHTS");
        }

        let data = control + offset + CONTROL_HEADER_BYTES;
        for index in 0..(length - CONTROL_HEADER_BYTES) / FD_BYTES {
            let fd = caller.memory().read_u32(data + index * FD_BYTES)? as RawFd;
            // A bad descriptor must fail the call before any byte is sent.
            caller.emulated_file(fd)?;
            descriptors.push(fd);
        }
        offset += length.next_multiple_of(8);
    }
    Ok(descriptors)
}

fn send_message(caller: &mut impl Caller, fd: RawFd, header: Address, flags: i32) -> CallResult {
    let id = socket_at(caller, fd)?;
    let [to, to_size, list, parts, control, control_size] = caller.memory().read_words(header)?;
    let request = SendRequest {
        buffers: caller.memory().read_buffer_list(list, parts)?,
        flags,
        destination: read_destination(caller, id, to, to_size as u32)?,
        descriptors: read_rights(caller, control, control_size)?,
    };
    send(caller, id, &request)
}

/// Serves `sendmmsg`, with which glibc sends its queries for A and AAAA records.
fn send_datagrams(
    caller: &mut impl Caller,
    fd: RawFd,
    headers: Address,
    count: u32,
    flags: i32,
) -> CallResult {
    let id = socket_at(caller, fd)?;
    if caller.files().datagram_socket(id).is_none() {
        return unsupported("sendmmsg on a stream");
    }
    for header in (headers..)
        .step_by(size_of::<libc::mmsghdr>())
        .take(count as usize)
    {
        if let CallDisposition::Return(sent) = send_message(caller, fd, header, flags)? {
            let field = header + offset_of!(libc::mmsghdr, msg_len) as u64;
            caller.memory().write(field, &(sent as u32).to_le_bytes())?;
        }
    }
    returning(count)
}

/// Serves `recvmmsg`, with which Netty reads datagrams. Its caller must expect fewer messages than
/// it has room for, so one at a time is enough.
fn receive_first(
    caller: &mut impl Caller,
    fd: RawFd,
    headers: Address,
    count: u32,
    flags: i32,
) -> CallResult {
    socket_at(caller, fd)?;
    if count == 0 {
        return returning(0);
    }

    let disposition = receive_message(caller, fd, headers, flags)?;
    let CallDisposition::Return(length) = disposition else {
        return Ok(disposition);
    };

    let field = headers + offset_of!(libc::mmsghdr, msg_len) as u64;
    caller
        .memory()
        .write(field, &(length as u32).to_le_bytes())?;
    returning(1)
}

/// Serves `recvmsg`: receives the bytes, and fills in the `struct msghdr` at `header` with the
/// source, the passed descriptors and the flags.
fn receive_message(caller: &mut impl Caller, fd: RawFd, header: Address, flags: i32) -> CallResult {
    let id = socket_at(caller, fd)?;
    let [source, _, list, parts, control, control_size] = caller.memory().read_words(header)?;
    let buffers = caller.memory().read_buffer_list(list, parts)?;

    receive(caller, id, &buffers, flags, |caller, message| {
        let field = |offset: usize| header + offset as u64;
        write_address(
            caller,
            message.source.as_ref(),
            source,
            field(offset_of!(libc::msghdr, msg_namelen)),
        )?;

        // Passed descriptors become one `SCM_RIGHTS` message, as far as the buffer has room.
        let room = control_size.saturating_sub(CONTROL_HEADER_BYTES) / FD_BYTES;
        let (descriptors, has_lost_some) = match message.attachment.take() {
            Some(attachment) => caller.receive_descriptors(
                attachment,
                room as usize,
                flags & libc::MSG_CMSG_CLOEXEC != 0,
            )?,
            None => (Vec::new(), false),
        };
        let mut rights = Vec::new();
        if !descriptors.is_empty() {
            let length = CONTROL_HEADER_BYTES + descriptors.len() as u64 * FD_BYTES;
            rights = words_to_bytes(&[length, RIGHTS]);
            rights.extend(descriptors.into_iter().flat_map(RawFd::to_le_bytes));
        }

        // The length includes the padding to a word, as `CMSG_SPACE` does.
        let used = (rights.len() as u64).next_multiple_of(8).min(control_size);
        let returned_flags = (libc::MSG_CTRUNC * i32::from(has_lost_some))
            | (libc::MSG_TRUNC * i32::from(message.truncated_bytes > 0));
        let memory = caller.memory();
        memory.write(control, &rights)?;
        memory.write(
            field(offset_of!(libc::msghdr, msg_controllen)),
            &used.to_le_bytes(),
        )?;
        Ok(memory.write(
            field(offset_of!(libc::msghdr, msg_flags)),
            &returned_flags.to_le_bytes(),
        )?)
    })
}
