//! The state of real processes and threads, read from `/proc`.

use std::ops::Range;
use std::path::Path;
use std::{fs, io};

/// Returns the processor time that a process has used, in whole seconds.
pub(crate) fn processor_seconds(pid: i32) -> Option<u64> {
    const TICKS_PER_SECOND: u64 = 100;
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // `utime` and `stime` are fields 14 and 15. The command name before them may contain spaces.
    let times = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    let ticks: Option<u64> = times.map(|field| field.parse::<u64>().ok()).sum();
    Some(ticks? / TICKS_PER_SECOND)
}

/// Returns the processor time of one thread. A kernel that does not record it reports zero.
pub(crate) fn thread_nanos(id: i32) -> Option<u64> {
    let statistics = fs::read_to_string(format!("/proc/{id}/schedstat")).ok()?;
    let nanos = statistics.split(' ').next()?.parse().ok()?;
    (nanos > 0).then_some(nanos)
}

/// Returns whether all threads of a process are in an interruptible sleep. A thread that waits for
/// a processor or for the disk is not.
pub(crate) fn is_asleep(pid: i32) -> bool {
    let sleeps = |thread: io::Result<fs::DirEntry>| {
        thread.is_ok_and(|thread| is_thread_asleep(&thread.path()))
    };
    fs::read_dir(format!("/proc/{pid}/task")).is_ok_and(|mut threads| threads.all(sleeps))
}

/// Returns whether the thread with this directory in `/proc` is in an interruptible sleep.
pub(crate) fn is_thread_asleep(thread: &Path) -> bool {
    let stat = fs::read_to_string(thread.join("stat")).unwrap_or_default();
    stat.rsplit_once(") ")
        .is_some_and(|(_, rest)| rest.starts_with('S'))
}

/// Returns whether a process runs under `ulimit -v`.
pub(crate) fn has_address_limit(pid: i32) -> bool {
    let limits = fs::read_to_string(format!("/proc/{pid}/limits")).unwrap_or_default();
    limits
        .split_once("Max address space")
        .is_some_and(|(_, rest)| !rest.trim_start().starts_with("unlimited"))
}

/// Returns the addresses in a line of `/proc/PID/maps`.
pub(crate) fn mapped_range(line: &str) -> Option<Range<u64>> {
    let (start, end) = line.split(' ').next()?.split_once('-')?;
    Some(u64::from_str_radix(start, 16).ok()?..u64::from_str_radix(end, 16).ok()?)
}

/// Returns the number after `name:` in a file such as `status`.
pub(crate) fn field(text: &str, name: &str, radix: u32) -> Option<u64> {
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    u64::from_str_radix(value.split_whitespace().next()?, radix).ok()
}

/// Returns the MiB of a process's resident memory, without the files that it has mapped from disk.
pub(crate) fn resident_mebibytes(pid: i32) -> Option<u64> {
    let status = fs::read(format!("/proc/{pid}/status")).ok()?;
    let status = String::from_utf8_lossy(&status);
    Some((field(&status, "RssAnon", 10)? + field(&status, "RssShmem", 10)?) >> 10)
}
