//! The rows of a line table whose address a process can reach without running their line.
//!
//! A statement without instructions, such as the end of `do … while (0)`, has the address of the
//! next instruction. At the end of a branch, that is where the other branch joins it.

use super::arch::jump_targets;
use crate::debug_info::{Executable, LineRow};

/// Removes each row that a jump may lead to, unless its line has the instruction at that address.
pub(super) fn remove_ambiguous_rows(rows: &mut Vec<LineRow>, executable: &Executable<'_>) {
    let sections = executable.code_sections();
    let mut targets: Vec<u64> = sections
        .flat_map(|(address, code)| jump_targets(executable.architecture(), address, code))
        .collect();
    targets.sort_unstable();
    let mut kept = Vec::with_capacity(rows.len());
    for at_address in rows.chunk_by(|row, next| row.address == next.address) {
        let owner = at_address[at_address.len() - 1];
        let is_join = targets.binary_search(&owner.address).is_ok();
        let is_certain =
            |row: &&LineRow| !is_join || (row.file == owner.file && row.line == owner.line);
        kept.extend(at_address.iter().filter(is_certain));
    }
    *rows = kept;
}
