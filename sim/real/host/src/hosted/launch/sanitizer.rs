//! Recognizes and summarizes the reports of `AddressSanitizer` and `UndefinedBehaviorSanitizer`.
//!
//! A sanitizer names frames by starting a symbolizer, which a hosted server cannot do. It prints
//! addresses instead, and this module looks them up in the executable.

use std::fs;
use std::path::Path;

use crate::debug_info::{Executable, LineTable};

/// The most frames of a stack that a summary quotes.
const FRAMES: usize = 8;

/// Returns the error that `line` states, if it is the first line of a report.
pub(crate) fn error_line(line: &str) -> Option<&str> {
    if let Some(marked) = line.strip_prefix("==") {
        let (_, error) = marked.split_once("==ERROR: ")?;
        // The registers follow.
        return error.split(" at pc ").next()?.split(" (pc ").next();
    }
    // Undefined behaviour is reported as `server.c:12:5: runtime error: …`.
    let (place, _) = line.split_once(": runtime error: ")?;
    (!place.contains(' ')).then_some(line)
}

/// Returns the module and the offset of a line such as `#1 0x55d0 (/src/server+0x9a)`.
fn parse_frame(line: &str) -> Option<(&str, u64)> {
    let (_, place) = line.trim_start().strip_prefix('#')?.split_once(" (")?;
    let (module, offset) = place.rsplit_once("+0x")?;
    let offset = u64::from_str_radix(offset.split(')').next()?, 16).ok()?;
    Some((module, offset))
}

/// Returns a frame such as `call (server.c:3942)`.
fn name_frame(executable: &Executable<'_>, table: &LineTable, address: u64) -> Option<String> {
    let function = executable.function_at(address)?;
    let row = (table.rows.iter()).find(|row| address.wrapping_sub(row.address) < row.bytes);
    Some(row.map_or(function.to_owned(), |row| {
        let file = table.files[row.file].rsplit('/').next().unwrap_or_default();
        format!("{function} ({file}:{})", row.line)
    }))
}

/// Returns the innermost function of `executable` in a sanitizer's report.
pub(super) fn site(report: &[String], executable: &Path) -> Option<String> {
    let start = report.iter().position(|line| error_line(line).is_some())?;
    let bytes = fs::read(executable).ok()?;
    let parsed = Executable::parse(&bytes)?;
    (report[start..].iter().filter_map(|line| parse_frame(line)))
        .filter(|(module, _)| Path::new(module) == executable)
        .filter_map(|(_, address)| parsed.function_at(address))
        .find(|function| !function.starts_with("__"))
        .map(str::to_owned)
}

/// Returns the error of a sanitizer's report with its stacks, or `None` for any other report.
/// Frames outside `executable` are left out.
pub(super) fn summary(report: &[String], executable: &Path) -> Option<String> {
    let start = report.iter().position(|line| error_line(line).is_some())?;
    let mut summary = format!("{}.", error_line(&report[start])?);

    let bytes = fs::read(executable).unwrap_or_default();
    let Some(parsed) = Executable::parse(&bytes) else {
        return Some(summary);
    };
    let table = parsed.line_table().unwrap_or_default();

    let is_frame = |line: &String| line.trim_start().starts_with('#');
    let mut heading = "";
    let groups = report[start..].chunk_by(|line, next| is_frame(line) == is_frame(next));
    // The first stack is that of the error, and the second says where the memory came from.
    for lines in groups.take(4) {
        if !is_frame(&lines[0]) {
            heading = match lines.last() {
                Some(last) if last.starts_with("freed by") => "Freed in",
                Some(last) if last.contains("allocated by") => "Allocated in",
                _ if heading.is_empty() => "Stack:",
                _ => break,
            };
            continue;
        }

        let frames: Vec<String> = (lines.iter().filter_map(|line| parse_frame(line)))
            .filter(|(module, _)| Path::new(module) == executable)
            .filter_map(|(_, address)| name_frame(&parsed, &table, address))
            // A statically linked sanitizer has frames of its own in the executable.
            .filter(|frame| !frame.starts_with("__"))
            .take(FRAMES)
            .collect();
        if !frames.is_empty() {
            summary += &format!(" {heading} {}.", frames.join(" < "));
        }
    }
    Some(summary)
}
