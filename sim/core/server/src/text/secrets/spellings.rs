//! The parts and encodings of a secret that a program is likely to show.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};

use super::MIN_SECRET_BYTES;
use super::unescape::unescaped_layers;
use super::urls::possible_url_passwords;

/// A shorter value in another case is likely to be a word, such as `READONLY`.
const MIN_CASELESS_BYTES: usize = 12;

/// Returns the byte strings that reveal `value`.
pub(super) fn spellings_of(value: &[u8]) -> BTreeSet<Vec<u8>> {
    let lines = value.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    // A client sends the password of a URL on its own.
    let passwords = possible_url_passwords(str::from_utf8(value).unwrap_or_default());

    let mut parts = BTreeSet::new();
    for part in lines
        .chain([value.trim_ascii()])
        .chain(passwords.into_iter().map(str::as_bytes))
    {
        parts.insert(part.to_vec());
        // Unescaping a text also changes whatever resembles an escape in the secret itself.
        parts.extend(unescaped_layers(part).map(|layer| layer.bytes));
    }
    parts.retain(|part| part.len() >= MIN_SECRET_BYTES);
    let mut spellings = parts.clone();
    for part in &parts {
        let hex: String = part.iter().map(|byte| format!("{byte:02x}")).collect();
        let text = String::from_utf8_lossy(part).into_owned();
        let form_encoded = text.replace(' ', "+");
        spellings
            .extend([hex.to_ascii_uppercase(), hex, form_encoded, text].map(String::into_bytes));
        spellings.extend(base64_spellings(part));
        if part.len() >= MIN_CASELESS_BYTES {
            spellings.extend([part.to_ascii_lowercase(), part.to_ascii_uppercase()]);
        }
    }
    spellings
}

/// Returns the Base64 digits that depend on `secret` alone, at each alignment within longer data.
fn base64_spellings(secret: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    (0..3).flat_map(move |shift: usize| {
        let data = [&[0; 2][..shift], secret].concat();
        let secret_digits = (shift * 8).div_ceil(6)..data.len() * 8 / 6;
        [STANDARD_NO_PAD, URL_SAFE_NO_PAD]
            .map(|engine| engine.encode(&data)[secret_digits.clone()].into())
    })
}
