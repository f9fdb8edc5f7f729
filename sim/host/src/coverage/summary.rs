//! The coverage of one source file.

use std::fmt;
use std::ops::RangeInclusive;

/// The watched lines of a source file, and those of them that a set of runs did not reach.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileCoverage {
    /// The path as the diff or the selection gives it.
    pub path: String,
    /// `false` if the file is not a source of the binary, as a test is not.
    pub compiled: bool,
    /// The number of watched lines, all of which have code.
    pub with_code: u32,
    /// The number of those that were reached.
    pub reached: u32,
    /// The others. A range may include lines without code.
    pub not_reached: Vec<RangeInclusive<u32>>,
    /// The number of changed lines that have no code, such as comments. It is 0 for a whole file.
    pub without_code: u32,
}

impl fmt::Display for FileCoverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.path.escape_debug())?;
        if !self.compiled {
            return f.write_str("not a source file of the binary");
        }
        let lines = if self.with_code == 1 { "line" } else { "lines" };
        write!(f, "{} of {} {lines} reached", self.reached, self.with_code)?;
        match self.without_code {
            0 => {}
            1 => f.write_str(", 1 more has no code")?,
            count => write!(f, ", {count} more have no code")?,
        }
        for (index, range) in self.not_reached.iter().enumerate() {
            f.write_str(if index == 0 { "; not reached: " } else { ", " })?;
            write!(f, "{}", range.start())?;
            if range.start() != range.end() {
                write!(f, "-{}", range.end())?;
            }
        }
        Ok(())
    }
}
