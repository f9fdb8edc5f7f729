//! Reads the output of a child process, within bounds of time and size.

use std::io;
use std::os::fd::OwnedFd;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rebound_stored::distinct_text;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{read, retry_on_intr};

/// `CLIENT LIST` has a line of about 400 bytes for each connection.
const MAX_BYTES: usize = 64 << 20;
/// A parsed line takes far more memory than a short line's text.
const MAX_LINES: usize = 200_000;
/// The silence that ends a reply if the command has left a process, such as a tunnel, on its output.
const LINGER: Duration = Duration::from_secs(1);

/// The reason why reading has stopped.
#[derive(PartialEq, Eq)]
pub(super) enum OutputEnd {
    Complete,
    /// The command has failed, so its output may be cut short.
    Failed,
    TimedOut,
    TooLong,
}

/// Runs `command`, and returns its standard output and standard error.
pub(super) fn capture(
    command: &mut Command,
    timeout: Duration,
) -> io::Result<([String; 2], OutputEnd)> {
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.stdin(Stdio::null()).spawn()?;
    let mut outputs = [Vec::new(), Vec::new()];
    let end = read_pipes(&mut child, &mut outputs, Instant::now() + timeout);
    // Both calls fail only for a process that is gone already.
    let _ = child.kill().and_then(|()| child.wait());
    let decode = |bytes: Vec<u8>| distinct_text(&bytes);
    Ok((outputs.map(decode), end?))
}

/// Appends the child's standard output and error to `outputs`, until both end, a limit is reached,
/// or the child has exited and its pipes stay silent.
fn read_pipes(
    child: &mut Child,
    outputs: &mut [Vec<u8>; 2],
    deadline: Instant,
) -> io::Result<OutputEnd> {
    let stdout = child.stdout.take().map(OwnedFd::from);
    let mut pipes = [stdout, child.stderr.take().map(OwnedFd::from)];
    let mut buffer = vec![0; 1 << 16];
    let mut lines = 0;
    let mut last_read = Instant::now();

    while pipes.iter().any(Option::is_some) {
        // Both are sampled before the pipes, so no delay of this thread can lose output.
        let exit = child.try_wait()?;
        let now = Instant::now();

        if let Some((stream, pipe)) = find_readable(&pipes, now < deadline)? {
            let length = retry_on_intr(|| read(pipe, &mut buffer[..]))?;
            if length == 0 {
                pipes[stream] = None;
            }
            let chunk = &buffer[..length];
            outputs[stream].extend(chunk);
            lines += chunk.iter().filter(|byte| **byte == b'\n').count();
            last_read = Instant::now();
            if outputs[0].len() + outputs[1].len() > MAX_BYTES || lines > MAX_LINES {
                *outputs = Default::default();
                return Ok(OutputEnd::TooLong);
            }
            continue;
        }

        // The pipes can outlive the child if it has passed them to another process.
        if let Some(status) = exit {
            let stdout_has_ended = pipes[0].is_none();
            // After a success without output, that process may still deliver the reply.
            let awaits_reply = status.success() && outputs[0].is_empty();
            if stdout_has_ended || (!awaits_reply && now >= deadline.min(last_read + LINGER)) {
                break;
            }
        }
        if now >= deadline {
            return Ok(OutputEnd::TimedOut);
        }
    }

    // A process closes its pipes shortly before its status is known.
    while child.try_wait()?.is_none() && Instant::now() < deadline.min(last_read + LINGER) {
        std::thread::sleep(Duration::from_millis(1));
    }
    let has_failed = child.try_wait()?.is_some_and(|status| !status.success());
    Ok(if has_failed {
        OutputEnd::Failed
    } else {
        OutputEnd::Complete
    })
}

/// Returns a pipe that has data or has ended, with its index.
fn find_readable(pipes: &[Option<OwnedFd>], waits: bool) -> io::Result<Option<(usize, &OwnedFd)>> {
    let open = (0..pipes.len()).filter_map(|index| Some((index, pipes[index].as_ref()?)));
    let mut polled: Vec<PollFd<'_>> = open
        .clone()
        .map(|(_, fd)| PollFd::new(fd, PollFlags::IN))
        .collect();
    let tv_nsec = if waits { 50_000_000 } else { 0 };
    retry_on_intr(|| poll(&mut polled, Some(&Timespec { tv_sec: 0, tv_nsec })))?;
    let ready = open
        .zip(polled)
        .find(|(_, polled)| !polled.revents().is_empty());
    Ok(ready.map(|(pipe, _)| pipe))
}
