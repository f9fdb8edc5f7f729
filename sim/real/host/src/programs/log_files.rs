//! The lines of text that a program appends to files.

use std::collections::BTreeMap;
use std::path::PathBuf;

use rebound_engine::Time;
use rebound_sim::scenario::programs::PrintedLine;
use rebound_sim::text::mask_secret_bytes;

use super::output_lines::without_colours;

/// The bytes of text that are kept, which is the limit on standard output too.
const MAX_BYTES: usize = 8 << 20;

/// The logs of one machine. All their text is masked.
#[derive(Default)]
pub(super) struct LogFiles {
    /// The incomplete last line of each file, or `None` once it has shown not to be text.
    unfinished: BTreeMap<PathBuf, Option<Vec<u8>>>,
    total_bytes: usize,
    pub lines: Vec<PrintedLine>,
}

impl LogFiles {
    pub(super) fn append(&mut self, now: Time, path: PathBuf, bytes: &[u8]) {
        let file = self.unfinished.entry(path).or_insert(Some(Vec::new()));
        if bytes.contains(&0) {
            *file = None;
        }
        let Some(line) = file else {
            return;
        };

        self.total_bytes += bytes.len();
        if self.total_bytes > MAX_BYTES {
            return;
        }

        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            line.extend_from_slice(part);
            if part.ends_with(b"\n") {
                let masked = mask_secret_bytes(line);
                let text = without_colours(&String::from_utf8_lossy(masked.trim_ascii_end()));
                self.lines.push(PrintedLine { at: now, text });
                line.clear();
            }
        }
    }

    /// Returns whether there was more text than is kept.
    pub(super) fn is_cut(&self) -> bool {
        self.total_bytes > MAX_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_text_file_has_its_own_lines() {
        let mut logs = LogFiles::default();
        for (path, bytes) in [
            ("a.log", "call "),
            ("b.log", "started\n"),
            ("data", "\0\n"),
            ("data", "error\n"),
            ("a.log", "failed\nnext"),
        ] {
            logs.append(Time::ZERO, path.into(), bytes.as_bytes());
        }

        let texts: Vec<&str> = logs.lines.iter().map(|line| &*line.text).collect();
        assert_eq!(texts, ["started", "call failed"]);
        assert!(!logs.is_cut());

        logs.append(Time::ZERO, "a.log".into(), &vec![b'x'; MAX_BYTES]);
        assert!(logs.is_cut());
    }
}
