//! The commands that read, copy and remove files.

use super::{ScriptTracer, UNKNOWN_OUTPUT, split_options};
use crate::files::containers::file_text::FileText;
use crate::files::containers::files::{file_name, path_below};
use crate::source::is_listed;

/// Files that no server reads.
const IGNORED_FILES: &str = "/dev/* /sys/* /proc/sys/vm/* /proc/sys/net/core/* *.log *.pid \
    /etc/localtime /etc/timezone /var/lib/apt/* /var/cache/*";

impl ScriptTracer<'_, '_> {
    /// Returns a file. A missing configuration file becomes an `include`, which is reported later.
    pub(super) fn read(&mut self, path: &str) -> FileText {
        let is_config = file_name(path).contains("conf");
        let known = if is_config {
            self.files.read_or_find(path)
        } else {
            self.files.read(path)
        };
        let text = known.unwrap_or_else(|| {
            let text = if path == "/dev/null" {
                String::new()
            } else if self.files.exists(path) == Some(false) {
                self.doubt("reads a file that is not there");
                String::new()
            } else if is_config {
                format!("include '{}'\n", self.files.missing_path(path))
            } else if self.files.is_external(path) {
                self.files.read_value(path)
            } else {
                self.guess()
            };
            FileText::new(&self.place, &text)
        });
        self.uses_guess |= text.iter().any(|line| line.text.contains(UNKNOWN_OUTPUT));
        if self.spend_on(&text) {
            text
        } else {
            FileText::default()
        }
    }

    /// Returns the files `paths`, or standard input if there are none.
    pub(super) fn read_all(&mut self, paths: &[&str]) -> FileText {
        let mut text = FileText::default();
        for path in if paths.is_empty() { &["-"] } else { paths } {
            text.append(&if *path == "-" {
                self.take_input()
            } else {
                self.read(path)
            });
        }
        text
    }

    /// Returns whether a change to `path` matters and can succeed.
    fn prepare_change(&mut self, path: &str) -> bool {
        if is_listed(path, IGNORED_FILES) {
            return false;
        }
        self.require_certainty();
        if is_listed(path, "/proc/* /etc/hosts /etc/resolv.conf") {
            self.doubt("changes the network's settings");
        }
        let is_read_only = self.files.is_read_only(path);
        if is_read_only {
            self.doubt("writes to a read-only mount");
        }
        !is_read_only
    }

    pub(super) fn write(&mut self, path: &str, text: &FileText, appends: bool) {
        if !self.prepare_change(path) {
            return;
        }
        if self.files.exists(&format!("{path}/..")) == Some(false) {
            self.doubt("writes to a directory that is not there");
        }
        let has_earlier = appends
            && (self.files.read(path).is_some()
                || self.files.is_external(path) && self.files.exists(path) != Some(false));
        if appends && !has_earlier && self.files.exists(path).is_none() {
            self.doubt("extends a file of its image");
        }
        let mut whole = if has_earlier {
            self.read(path)
        } else {
            FileText::default()
        };
        whole.append(text);
        if self.spend_on(text) {
            self.files.write(path, whole);
        }
    }

    fn remove(&mut self, path: &str) {
        if self.prepare_change(path) && !self.may_be_skipped() {
            self.files.remove(path);
        }
    }

    /// Follows a command that changes files. Returns whether it succeeds, or `None` if it is
    /// outside the subset.
    pub(super) fn change_files(&mut self, name: &str, words: &[&str]) -> Option<bool> {
        match name {
            "mkdir" => {
                for path in split_options(words, "pv")?.1 {
                    self.require_certainty();
                    self.files.create_directory(path);
                }
            }
            "touch" => {
                for path in split_options(words, "")?.1 {
                    self.write(path, &FileText::default(), true);
                }
            }
            "rm" => {
                let (options, paths) = split_options(words, "rf")?;
                let all_exist = paths
                    .iter()
                    .all(|path| self.files.exists(path) != Some(false));
                for path in paths {
                    self.remove(path);
                }
                return Some(all_exist || options.contains('f'));
            }
            "tee" => {
                let words: Vec<_> = words
                    .iter()
                    .map(|&word| if word == "--append" { "-a" } else { word })
                    .collect();
                let (options, paths) = split_options(&words, "a")?;
                let text = self.take_input();
                let appends = !options.is_empty();
                for path in paths {
                    self.write(path, &text, appends);
                }
                self.print_file(&text);
            }
            "cp" | "mv" | "ln" if is_listed(words.last()?, IGNORED_FILES) => {}
            "cp" | "mv" | "ln" => return self.copy(name, words),
            "sed" => self.run_sed(words)?,
            _ => return None,
        }
        Some(true)
    }

    /// Follows `cp`, `mv` or `ln`, with the result of [`Self::change_files`]. Of a directory, only
    /// a recursive `cp` is followed, and only if its entries are known.
    fn copy(&mut self, name: &str, words: &[&str]) -> Option<bool> {
        let (options, paths) = split_options(words, "afnprsvLR")?;
        let (target, sources) = paths.split_last()?;
        for source in sources {
            let is_into_directory = target.ends_with('/') || self.files.has_directory(target);
            let path = if is_into_directory {
                format!("{target}/{}", file_name(source))
            } else {
                (*target).to_owned()
            };
            // A copy onto or into its own source is not followed.
            if path_below(&self.files.absolute(&path), &self.files.absolute(source)).is_some() {
                return None;
            }

            if self.files.has_directory(source) {
                if name != "cp"
                    || !options.contains(['a', 'r', 'R'])
                    || self.files.exists(&format!("{source}/*")).is_none()
                {
                    return None;
                }
                self.files.create_directory(&path);
                for entry in self.files.list(source) {
                    self.nested(|tracer| {
                        tracer.copy(
                            name,
                            &[&format!("-{options}"), &format!("{source}/{entry}"), &path],
                        )
                    })?;
                }
                continue;
            }

            let text = self.read(source);
            if options.contains('n') && self.files.exists(&path)? {
                continue;
            }
            self.write(&path, &text, false);
            if name == "mv" {
                self.remove(source);
            }
        }

        // A copy is only a guess for a link, which also shows later changes.
        (name != "ln").then_some(true)
    }
}
