//! Padding that makes a real server's snapshots large enough to be saved and loaded slowly.
//!
//! It is a Lua comment in the files that a node starts with. Unlike a key, it is invisible to the
//! scenario, survives `FLUSHALL`, and needs neither a slot nor a writable primary.

use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom, Write};
use std::path::Path;

use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Command, Config, DisklessLoad, Parameter, Persistence};

use super::binary::VerifiedServerBinary;
use crate::config_files::millis;

/// From this duration on, a scenario expects a loading server to answer `-LOADING`.
pub(crate) const SLOW_LOAD: Duration = Duration::millis(50);
/// From this duration on, a snapshot is sent while it is written.
pub(crate) const SLOW_SAVE: Duration = Duration::secs(1);
/// A loading server serves its clients after each this many bytes of the snapshot.
pub(crate) const LOAD_STEP: u64 = 4_096;

/// The setting for [`LOAD_STEP`].
pub(crate) const LOAD_STEP_SETTING: &str = "loading-process-events-interval-bytes";

/// The files that a server loads at startup, with and without `appendonly`. An append-only file may
/// consist of a snapshot alone.
pub(crate) const PADDED_FILES: [&str; 2] = ["appendonly.aof", "dump.rdb"];

/// Returns whether `binary` has [`LOAD_STEP_SETTING`]. Redis 6.2 has a fixed step of 2 MB.
pub(crate) fn has_load_step_setting(binary: &VerifiedServerBinary) -> bool {
    binary.is_at_least(7, 0)
}

/// Returns the time that a restarted node takes to load its files.
pub(crate) fn startup_load(config: &Config) -> Duration {
    match config.persistence {
        Persistence::None => Duration::ZERO,
        Persistence::LastSync | Persistence::Everything => config.dataset_load,
    }
}

/// Returns whether a node can spend long enough on its primary's snapshot to need [`LOAD_STEP`].
///
/// Other nodes must not poll for events in the padding: they would answer `-LOADING`, and
/// `whileBlockedCron` (8.0.1, server.c:1519) would move their `replicationCron` one tick earlier.
pub(crate) fn may_resync_slowly(plan: &Plan, config: &Config) -> bool {
    let sets_diskless_load = |command: &Command| {
        let Command::ConfigSet(setting) = command else {
            return false;
        };
        setting.parameter == Parameter::ReplDisklessLoad
    };
    config.snapshot_load >= SLOW_LOAD
        || config.repl_diskless_load != DisklessLoad::Disabled
        || plan.operators_commands().any(sets_diskless_load)
}

/// Returns the size of the padding that each snapshot needs, if loading or saving is meant to be
/// slow.
///
/// The clients' keys fill less than one [`LOAD_STEP`], so without padding a server would not answer
/// at all while it loads. With it, the server answers about every 20 ms. A slow snapshot sends a
/// part of the padding about every 320 ms, so that the replica does not time out.
pub(crate) fn padding_bytes(plan: &Plan) -> Option<u64> {
    let spans = plan.nodes.iter().flat_map(|node| {
        let config = &node.config;
        let slow_save = Some(config.snapshot_save).filter(|save| *save >= SLOW_SAVE);
        [config.dataset_load, config.snapshot_load]
            .into_iter()
            .chain(slow_save)
    });
    let longest = spans.max().filter(|longest| *longest >= SLOW_LOAD)?;
    Some((millis(longest) / 20).clamp(16, 4_096) * LOAD_STEP)
}

/// Returns an RDB file with `bytes` of padding, no keys and no replication ID (`rdbLoadRio`). The
/// padding is in a function library, or in a cached script for Redis 6.2, which replicates those.
pub(crate) fn padded_snapshot(bytes: u64, has_functions: bool) -> Vec<u8> {
    const LIBRARY: &str = "#!lua name=rebound_padding\n\
                           redis.register_function('rebound_padding', function() end)\n";
    const LENGTH_OF_32_BITS: u8 = 0x80;
    // The end marker, and a checksum of zero, which turns the check off.
    const END: &[u8] = b"\xff\0\0\0\0\0\0\0\0";
    let (header, code): (&[u8], _) = if has_functions {
        (b"REDIS0010\xf5", LIBRARY)
    } else {
        (b"REDIS0009\xfa\x03lua", "")
    };
    let code = format!("{code}--{}", "x".repeat(bytes as usize));
    let length = (code.len() as u32).to_be_bytes();
    [header, &[LENGTH_OF_32_BITS], &length, code.as_bytes(), END].concat()
}

/// Makes the snapshot at `path` large enough for Redis 6.2 to answer about four times a second
/// during a `load`. Such a server polls for events only after every 2 MB (`rdbLoadProgressCallback`).
///
/// The filler is a series of unknown auxiliary fields, which a server skips and does not save
/// again. Their zeros are holes in the file.
pub(crate) fn add_filler(path: &Path, load: Duration) -> io::Result<()> {
    const HEADER_BYTES: usize = "REDIS0009".len();
    const CHECKSUM_BYTES: usize = 8;
    const STEP: u32 = 2 << 20;
    const FIELD: &[u8] = b"\xfa\x06filler\x80";
    let snapshot = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        read => read?,
    };
    let end = snapshot.len().saturating_sub(CHECKSUM_BYTES);
    let parts = snapshot[..end].split_at_checked(HEADER_BYTES);
    let Some((header, body)) = parts.filter(|(_, body)| !body.starts_with(FIELD)) else {
        return Ok(());
    };
    let mut file = File::create(path)?;
    file.write_all(header)?;
    for _ in 0..(millis(load) / 250).min(256) {
        file.write_all(&[FIELD, &STEP.to_be_bytes()].concat())?;
        file.seek(SeekFrom::Current(STEP.into()))?;
    }
    // A checksum of zero turns the check off.
    file.write_all(&[body, &[0; CHECKSUM_BYTES]].concat())
}
