//! Decodes the direct jumps of each architecture.

use object::Architecture;

/// Returns the targets of all direct jumps in `code`, which is loaded at `address`.
pub(super) fn jump_targets(architecture: Architecture, address: u64, code: &[u8]) -> Vec<u64> {
    if architecture == Architecture::Aarch64 {
        arm_targets(address, code).collect()
    } else {
        x86_targets(address, code).collect()
    }
}

/// Any byte counts as the start of an instruction, which adds a few false targets and misses none.
fn x86_targets(address: u64, code: &[u8]) -> impl Iterator<Item = u64> {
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

fn arm_targets(address: u64, code: &[u8]) -> impl Iterator<Item = u64> {
    let instructions = code.as_chunks::<4>().0.iter().enumerate();
    instructions.filter_map(move |(index, bytes)| {
        let instruction = i32::from_le_bytes(*bytes);
        let signed_field =
            |start: u32, bits: u32| instruction << (32 - start - bits) >> (32 - bits);
        let distance = match bytes[3] {
            // `b`
            0x14..=0x17 => signed_field(0, 26),
            // `b.cond`, `cbz` and `cbnz`
            0x54 | 0x34 | 0x35 | 0xb4 | 0xb5 => signed_field(5, 19),
            // `tbz` and `tbnz`
            0x36 | 0x37 | 0xb6 | 0xb7 => signed_field(5, 14),
            _ => return None,
        };
        address.checked_add_signed(4 * (index as i64 + i64::from(distance)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_arm_jump_is_found_and_a_call_is_not() {
        let code = [
            0x1400_0004, // b 0x1010
            0x54ff_ffe1, // b.ne 0x1000
            0xb400_0063, // cbz x3, 0x1014
            0x372f_ffc1, // tbnz w1, 5, 0x1004
            0x97ff_fffc, // bl 0x1000
        ];
        let code = code.map(u32::to_le_bytes).concat();
        assert_eq!(
            jump_targets(Architecture::Aarch64, 0x1000, &code),
            [0x1010, 0x1000, 0x1014, 0x1004]
        );
    }
}
