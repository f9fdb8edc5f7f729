//! The source lines that runs watch, and the addresses of their breakpoints.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use super::diff::{ChangedFile, ChangedLines};
use super::error::CoverageError;
use super::joins;
use super::source_path::SourcePath;
use crate::debug_info::{Executable, LineRow, LineTable};
use crate::program;

/// The source lines to watch. Both kinds can be combined.
#[derive(Clone, Debug, Default)]
pub struct LineSelection {
    /// The lines of a patch. The binary must have been built with the patch applied.
    pub changed: Option<ChangedLines>,
    /// Whole files, each by the end of its path, such as `replication.c`.
    pub files: Vec<String>,
}

/// The index of a file in the line table, and a line number.
type SourceLine = (usize, u32);

/// A file of a [`LineSelection`], resolved against the line table.
#[derive(Debug)]
pub struct WatchedFile {
    /// The path as the diff or the selection gives it.
    pub path: String,
    /// `true` if only its changed lines are watched.
    pub changed: bool,
    /// The number of each selected line that has code, with the ID by which runs report the line.
    pub lines: BTreeMap<u32, u32>,
    /// Its index in the line table, unless the binary was not built from it.
    source: Option<usize>,
}

impl WatchedFile {
    /// Selects every line with code.
    fn with_all_lines(path: &SourcePath, table: &LineTable) -> WatchedFile {
        let has_code = |file| table.rows.iter().any(|row| row.file == file);
        let source = path.find_in(&table.files, has_code);
        let rows = table.rows.iter().filter(|row| Some(row.file) == source);
        WatchedFile {
            path: path.text.clone(),
            source,
            changed: false,
            // The IDs are assigned once all files are known.
            lines: rows.map(|row| (row.line, 0)).collect(),
        }
    }

    /// Returns whether a breakpoint sees every effect of `change`. That is not so for a table, a macro or a
    /// build option, nor for a deletion, whose nearest line may be in another branch.
    fn has_code_for(&self, change: &ChangedFile) -> bool {
        let is_test_or_text = self.source.is_none()
            && [".tcl", ".md", ".conf"]
                .iter()
                .any(|suffix| self.path.ends_with(suffix));
        is_test_or_text
            || (change.deleted_statements.is_empty()
                && change
                    .added_statements
                    .iter()
                    .all(|line| self.lines.contains_key(line)))
    }

    /// Selects the added lines, and for each deletion the nearest line with code.
    fn with_changed_lines(change: &ChangedFile, table: &LineTable) -> WatchedFile {
        let mut file = WatchedFile::with_all_lines(&change.path, table);
        let has_code = |line: &u32| file.lines.contains_key(line);
        let neighbours: BTreeSet<u32> = (change.after_deletions.iter())
            .filter_map(|after| {
                let nearby = [0, -1, 1, -2, 2, -3].map(|step| after.saturating_add_signed(step));
                nearby.into_iter().find(has_code)
            })
            .collect();
        file.changed = true;
        (file.lines)
            .retain(|line, _| change.added_lines.contains(line) || neighbours.contains(line));
        file
    }
}

/// The lines of a [`LineSelection`] that have code in one binary.
#[derive(Debug)]
#[cfg_attr(
    not(virtual_time),
    allow(dead_code, reason = "no server runs on this platform")
)]
pub struct WatchedLines {
    /// The hash of the binary, as in its [`ServerBuild`](rebound_sim::real::ServerBuild).
    pub(crate) hash: String,
    /// The distance of each breakpoint from `aeMain`, in ascending order.
    pub(crate) offsets: Vec<i32>,
    /// The distance of `aeMain` from the entry point.
    pub(crate) event_loop_offset: i64,
    /// True if the patch can affect only the runs that reach one of its lines.
    pub changes_only_code: bool,
    /// For each breakpoint, the IDs of the lines that start there.
    pub(crate) lines_at: Vec<Vec<u32>>,
    /// The indices of the breakpoints at changed lines.
    pub(crate) changed_breakpoints: Vec<usize>,
    files: Vec<WatchedFile>,
}

/// Returns the line table of a server, and the address of its `aeMain`.
fn read_line_table(bytes: &[u8]) -> Result<(LineTable, u64), String> {
    if bytes.starts_with(b"#!") {
        return Err("is a script; for line coverage, name the binary that it runs".to_owned());
    }
    let executable = Executable::parse(bytes).ok_or("is not an ELF executable")?;
    let event_loop = executable.exported_address("aeMain").ok_or(
        "does not export aeMain; for line coverage, name the server itself and not a wrapper",
    )?;
    if executable.has_compressed_lines() {
        let fix = "for line coverage, run `objcopy --decompress-debug-sections` on it";
        return Err(format!("has compressed debug information; {fix}"));
    }
    let mut table = (executable.line_table())
        .map_err(|error| format!("has debug information that cannot be read: {error}"))?;
    if table.rows.is_empty() {
        let fix = "for line coverage, build it with -g, as `make` does, and do not strip it";
        return Err(format!("has no debug information; {fix}"));
    }
    joins::remove_ambiguous_rows(&mut table.rows, &executable);
    Ok((table, event_loop))
}

/// Fails unless one of `files` is a source of the binary.
fn require_source(files: &[WatchedFile], what: &str) -> Result<(), String> {
    if files.iter().any(|file| file.source.is_some()) {
        return Ok(());
    }
    let names = files.iter().take(3).map(|file| format!("{:?}", file.path));
    let names = match (names.collect::<Vec<_>>().join(", "), files.len()) {
        (_, 0) => "it only deletes files".to_owned(),
        (names, 1..=3) => names,
        (names, count) => format!("{names} and {} more", count - 3),
    };
    Err(format!(
        "was not built from any of {what} ({names}); expected a path such as src/replication.c"
    ))
}

impl WatchedLines {
    /// Finds the selected lines in `program`, which is a path or a bare name in `PATH`.
    ///
    /// # Errors
    /// If the program is a wrapper or has no debug information, or if the diff or the list of files
    /// names none of its source files.
    pub fn load(program: &Path, selection: &LineSelection) -> Result<WatchedLines, CoverageError> {
        let load = || {
            let bytes = fs::read(program::find_server(program)?);
            let bytes = bytes.map_err(|error| format!("cannot be read: {error}"))?;
            WatchedLines::resolve(&bytes, selection)
        };
        load().map_err(|why| {
            CoverageError(format!("--server {}: the program {why}", program.display()))
        })
    }

    /// Finds the selected lines in the executable `bytes`, and the breakpoints that watch them.
    fn resolve(bytes: &[u8], selection: &LineSelection) -> Result<WatchedLines, String> {
        let (table, event_loop) = read_line_table(bytes)?;

        let changes: Vec<WatchedFile> = (selection.changed.iter())
            .flat_map(|changed| &changed.files)
            .map(|change| WatchedFile::with_changed_lines(change, &table))
            .collect();
        let whole_files: Vec<WatchedFile> = (selection.files.iter())
            .map(|name| WatchedFile::with_all_lines(&SourcePath::from_suffix(name), &table))
            .collect();
        if selection.changed.is_some() {
            require_source(&changes, "the files in the diff")?;
        }
        // A diff may also touch tests and documents, but each named file must be a source.
        for file in whole_files.chunks(1) {
            require_source(file, "the files to watch")?;
        }

        let changes_only_code = selection.changed.as_ref().is_some_and(|changed| {
            changed
                .files
                .iter()
                .zip(&changes)
                .all(|(change, file)| file.has_code_for(change))
        });

        let mut files: Vec<WatchedFile> = changes.into_iter().chain(whole_files).collect();
        let rows_by_line = rows_of_watched_lines(&files, &table.rows);
        let breakpoints = place_breakpoints(&rows_by_line, event_loop)?;

        // A line's ID is its position among all watched lines, as in `place_breakpoints`.
        let ids: BTreeMap<SourceLine, u32> = rows_by_line.into_keys().zip(0..).collect();
        for file in &mut files {
            for (line, id) in &mut file.lines {
                *id = ids[&(file.source.expect("a file with lines is a source"), *line)];
            }
        }

        let changed = files.iter().filter(|file| file.changed);
        let changed: BTreeSet<&u32> = changed.flat_map(|file| file.lines.values()).collect();
        let changed_breakpoints = breakpoints
            .values()
            .enumerate()
            .filter_map(|(index, ids)| ids.iter().any(|id| changed.contains(id)).then_some(index))
            .collect();

        // The field `e_entry` of the ELF header.
        let entry = u64::from_le_bytes(std::array::from_fn(|index| bytes[24 + index]));
        Ok(WatchedLines {
            changed_breakpoints,
            changes_only_code,
            event_loop_offset: event_loop.wrapping_sub(entry).cast_signed(),
            hash: program::binary_hash(bytes).map_err(|error| error.to_string())?,
            offsets: breakpoints.keys().copied().collect(),
            lines_at: breakpoints.into_values().collect(),
            files,
        })
    }

    /// Returns the files of the diff, and then those that are watched whole.
    pub fn files(&self) -> &[WatchedFile] {
        &self.files
    }
}

/// Returns the rows of the line table for each watched line of `files`.
fn rows_of_watched_lines(
    files: &[WatchedFile],
    rows: &[LineRow],
) -> BTreeMap<SourceLine, Vec<LineRow>> {
    let mut rows_by_line: BTreeMap<SourceLine, Vec<LineRow>> = BTreeMap::new();
    for file in files {
        let lines = (file.lines.keys()).filter_map(|line| Some((file.source?, *line)));
        rows_by_line.extend(lines.map(|line| (line, Vec::new())));
    }

    for row in rows {
        if let Some(line_rows) = rows_by_line.get_mut(&(row.file, row.line)) {
            line_rows.push(*row);
        }
    }
    rows_by_line
}

/// Returns the IDs of the lines at each breakpoint, by its offset from the address `event_loop`. A
/// line's ID is its position in `rows_by_line`.
fn place_breakpoints(
    rows_by_line: &BTreeMap<SourceLine, Vec<LineRow>>,
    event_loop: u64,
) -> Result<BTreeMap<i32, Vec<u32>>, String> {
    let mut breakpoints: BTreeMap<i32, Vec<u32>> = BTreeMap::new();
    for (id, rows) in (0..).zip(rows_by_line.values()) {
        // An optimizer moves a line's other instructions to places that run without it. They
        // count only where there is no statement, as in the second line of a condition.
        let has_statement = rows.iter().any(|row| row.is_statement);
        for row in rows.iter().filter(|row| row.is_statement == has_statement) {
            let offset = i32::try_from(row.address.wrapping_sub(event_loop).cast_signed());
            let offset = offset.map_err(|_| "has more than 2 GiB of code")?;
            breakpoints.entry(offset).or_default().push(id);
        }
    }
    Ok(breakpoints)
}
