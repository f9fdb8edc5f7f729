//! The directories below `/proc` that describe processes. Each file is written when it is looked up.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rebound_preload::layout::CEILING;

use super::LastSymlink;
use crate::calls::Caller;
use crate::calls::time::{SECOND, UPTIME};
use crate::procfs;
use crate::traced::TracedKernel;
use crate::traced::processes::TracedProcess;

/// The unit of the times in `/proc`, which is `USER_HZ`.
const TICK: u64 = SECOND / 100;

/// Valkey writes this file for `oom-score-adj`, and its tests read the value back.
const OOM_SCORE_FILE: &str = "oom_score_adj";

/// `LeakSanitizer` needs `ptrace`, and fails a correct program without it. The sanitizers read their
/// options from `/proc/self/environ`. In the real environment, this entry would move every program's heap.
const NO_LEAK_CHECK: &[u8] = b"LSAN_OPTIONS=detect_leaks=0\0";

/// Removes the devices, inodes, real paths and random addresses from the text of `/proc/PID/maps`.
fn anonymize_mappings(maps: &str) -> String {
    let anonymize = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().take(3).collect();
        let name = if line.ends_with("[stack]") {
            "[stack]"
        } else {
            ""
        };
        format!("{} 00:00 0 {name}\n", fields.join(" "))
    };
    maps.lines()
        .filter(|line| procfs::mapped_range(line).is_some_and(|range| range.start < CEILING))
        .map(anonymize)
        .collect()
}

impl TracedKernel {
    /// Replaces `/proc/self/exe` by the path to which it points.
    pub(in crate::traced) fn substitute_own_executable(&self, path: PathBuf) -> PathBuf {
        if path.as_os_str() == "/proc/self/exe" {
            self.process().executable.clone()
        } else {
            path
        }
    }

    /// Returns the name under which other processes see the caller's only writable file in `/proc`.
    pub(super) fn substitute_own_oom_score(&self, path: PathBuf) -> PathBuf {
        if path.strip_prefix("/proc/self") == Ok(OOM_SCORE_FILE.as_ref()) {
            format!("/proc/{}/{OOM_SCORE_FILE}", self.current_pid).into()
        } else {
            path
        }
    }

    /// Brings the file or directory at `path` up to date, if it describes processes.
    pub(super) fn refresh_process_files(&self, path: &Path) -> io::Result<()> {
        let Some(rest) = path.strip_prefix("/proc").ok().and_then(Path::to_str) else {
            return Ok(());
        };

        let parts: Vec<&str> = rest.split('/').collect();
        let pid = match (parts[0], parts[0].parse()) {
            ("", _) => return self.list_numbers(path, self.processes.keys().copied(), true),
            ("uptime", _) if parts.len() == 1 => return self.refresh_uptime(path),
            ("self", _) => self.current_pid,
            (_, Ok(pid)) => pid,
            _ => return Ok(()),
        };
        let Some(process) = self.processes.get(&pid) else {
            return Err(rustix::io::Errno::NOENT.into());
        };

        let threads = self
            .threads
            .iter()
            .filter(|(_, thread)| thread.pid == pid)
            .map(|(tid, _)| *tid);
        match parts[1..] {
            [] => self.filesystem.create_directories(path),
            ["fd"] => {
                self.list_numbers(path, process.descriptors.keys().map(|fd| *fd as u32), false)
            }
            ["task"] => self.list_numbers(path, threads, true),
            [OOM_SCORE_FILE] => self.refresh_oom_score(pid),
            ["root", ..] => self.create_root_link(&Path::new("/proc").join(parts[0])),
            [name] => self.refresh_description(path, pid, pid, name),
            ["task", tid, name] => {
                self.refresh_description(path, pid, tid.parse().unwrap_or(pid), name)
            }
            _ => Ok(()),
        }
    }

    /// `ps` subtracts the start of a process from this time to get its age.
    fn refresh_uptime(&self, path: &Path) -> io::Result<()> {
        let now = self.clock();
        let seconds = format!("{}.{:02}", now / SECOND, now % SECOND / TICK);
        let text = format!("{seconds} {seconds}\n");
        self.filesystem.write_machine_file(path, text.as_bytes())?;
        Ok(())
    }

    /// Writes the file `name` of the thread `tid` to `path`, if that file is emulated.
    fn refresh_description(&self, path: &Path, pid: u32, tid: u32, name: &str) -> io::Result<()> {
        if let Some(contents) = self.describe_process(pid, tid, name)? {
            self.filesystem
                .create_directories(&path.with_file_name(""))?;
            self.filesystem.write_machine_file(path, &contents)?;
        }
        Ok(())
    }

    /// Adds the link `root` to a process's directory. A JVM reaches another's `/tmp` through it.
    fn create_root_link(&self, directory: &Path) -> io::Result<()> {
        self.filesystem.create_directories(directory)?;
        let link = self
            .filesystem
            .resolve(&directory.join("root"), LastSymlink::Keep)?;
        if link.metadata.is_none() {
            self.filesystem.create_symlink("/".as_ref(), &link)?;
        }
        Ok(())
    }

    /// Cuts the file to its first line, because a write may have left the end of a longer value.
    fn refresh_oom_score(&self, pid: u32) -> io::Result<()> {
        let path = PathBuf::from(format!("/proc/{pid}/{OOM_SCORE_FILE}"));
        self.filesystem
            .create_directories(&path.with_file_name(""))?;
        let file = self.filesystem.resolve(&path, LastSymlink::Keep)?;
        let text = match file.metadata {
            Some(_) => fs::read_to_string(&file.real_path)?,
            None => String::new(),
        };
        let value = format!("{}\n", text.lines().next().unwrap_or("0"));
        if value != text {
            self.filesystem
                .write_machine_file(&path, value.as_bytes())?;
        }
        Ok(())
    }

    /// Replaces the entries of a directory whose names are numbers.
    fn list_numbers(
        &self,
        path: &Path,
        numbers: impl Iterator<Item = u32>,
        are_directories: bool,
    ) -> io::Result<()> {
        self.filesystem.create_directories(path)?;
        let directory = self
            .filesystem
            .copy_up(&self.filesystem.resolve(path, LastSymlink::Follow)?)?;

        let mut missing: BTreeSet<u32> = numbers.collect();
        for entry in fs::read_dir(&directory)?.flatten() {
            // The directory of a living process keeps what has been written to it.
            if let Ok(number) = entry.file_name().to_string_lossy().parse()
                && !missing.remove(&number)
            {
                fs::remove_file(entry.path()).or_else(|_| fs::remove_dir_all(entry.path()))?;
            }
        }
        // The cache may name a directory that has just been removed.
        self.filesystem.known_directories.borrow_mut().clear();

        for number in missing {
            let entry = directory.join(number.to_string());
            if are_directories {
                fs::create_dir(entry)?;
            } else {
                fs::write(entry, "")?;
            }
        }
        Ok(())
    }

    /// Returns the contents of `/proc/PID/task/TID/FILE`, or `None` for a file that is not emulated.
    /// Only the signal sets differ between the threads of a process.
    fn describe_process(&self, pid: u32, tid: u32, file: &str) -> io::Result<Option<Vec<u8>>> {
        /// The memory of every process, because the real figure varies between runs.
        const PAGES: u64 = 16_384;

        let process = &self.processes[&pid];
        let threads = self
            .threads
            .values()
            .filter(|thread| thread.pid == pid)
            .count();
        let real = |entry| fs::read(process.real_proc_path(entry));
        let name = String::from_utf8_lossy(real("comm")?.trim_ascii_end()).into_owned();
        let state = if process.is_stopped {
            'T'
        } else if pid == self.current_pid {
            'R'
        } else {
            'S'
        };
        let TracedProcess {
            parent,
            group,
            session,
            ..
        } = process;

        let text = match file {
            // Runtimes find the bounds of the main thread's stack here.
            "maps" => anonymize_mappings(&String::from_utf8_lossy(&real("maps")?)),
            "mounts" => "/dev/root / ext4 rw 0 0\n".to_owned(),
            "stat" => format!(
                "{pid} ({name}) {state} {parent} {group} {session} 0 -1 0 0 0 0 0 0 0 0 0 20 0 \
                 {threads} 0 {} {} {PAGES}{}\n",
                process.started_at.unwrap_or(UPTIME) / TICK,
                PAGES << 12,
                " 0".repeat(28)
            ),
            "statm" => format!("{PAGES} {PAGES} 0 0 0 0 0\n"),
            "status" => format!(
                "Name:\t{name}\nState:\t{state}\nTgid:\t{pid}\nPid:\t{pid}\nPPid:\t{parent}\n\
                 VmRSS:\t{} kB\nThreads:\t{threads}\n{}",
                PAGES << 2,
                self.describe_signals(pid, tid)?
            ),
            // Sanitizers read their options here. `LeakSanitizer` cannot work in a traced process.
            "environ" => return Ok(Some([NO_LEAK_CHECK, &real(file)?].concat())),
            "auxv" | "cmdline" | "comm" => return real(file).map(Some),
            _ => return Ok(None),
        };
        Ok(Some(text.into_bytes()))
    }
}
