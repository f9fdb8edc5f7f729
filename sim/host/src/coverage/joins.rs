//! The rows of a line table whose address a process can reach without running their line.
//!
//! A statement without instructions, such as the end of `do … while (0)`, has the address of the
//! next instruction. At the end of a branch, that is where the other branch joins it.

use crate::debug_info::{Executable, LineRow};

/// Removes each row that a jump may lead to, unless its line has the instruction at that address.
pub(super) fn remove_ambiguous_rows(rows: &mut Vec<LineRow>, executable: &Executable<'_>) {
    let sections = executable.code_sections();
    let mut targets: Vec<u64> = sections
        .flat_map(|(address, code)| jump_targets(address, code))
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

/// Returns the targets of all direct x86-64 jumps in `code`, which is loaded at `address`. Any byte
/// counts as the start of an instruction, which adds a few false targets and misses none.
fn jump_targets(address: u64, code: &[u8]) -> impl Iterator<Item = u64> {
    (0..code.len()).filter_map(move |start| {
        let (length, distance) = match code[start..] {
            [0x70..=0x7f | 0xeb, distance, ..] => (2, distance.cast_signed().into()),
            [0xe9, a, b, c, d, ..] => (5, i32::from_le_bytes([a, b, c, d])),
            [0x0f, 0x80..=0x8f, a, b, c, d, ..] => (6, i32::from_le_bytes([a, b, c, d])),
            _ => return None,
        };
        address
            .checked_add(start as u64 + length)?
            .checked_add_signed(distance.into())
    })
}
