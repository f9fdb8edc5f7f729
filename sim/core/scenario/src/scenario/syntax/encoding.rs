//! Decoding of UTF-8 and UTF-16 files.

/// Decodes UTF-8, or UTF-16 as Windows PowerShell writes it. A byte order mark is kept.
///
/// # Errors
/// The rest of a sentence that starts with the file's name.
pub fn decode_text(bytes: &[u8]) -> Result<String, String> {
    let unit: fn([u8; 2]) -> u16 = match bytes {
        // Without a byte order mark, the first character is ASCII (YAML 1.2, section 5.2).
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => u16::from_be_bytes,
        _ => {
            return str::from_utf8(bytes).map(str::to_owned).map_err(|error| {
                let at = error.valid_up_to();
                format!("is not UTF-8 text (byte {at}): save it as UTF-8 or UTF-16")
            });
        }
    };

    let (pairs, odd) = bytes.as_chunks();
    let text: Result<String, _> = char::decode_utf16(pairs.iter().copied().map(unit)).collect();
    let text = text
        .ok()
        .filter(|text| odd.is_empty() && !text.contains('\0'));
    text.ok_or_else(|| "starts like UTF-16 text, but is not: save it as UTF-8".to_owned())
}
