//! The search for secrets and their fragments in text.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

use super::MIN_SECRET_BYTES;
use super::reach::SecretReach;
use super::spellings::spellings_of;
use super::unescape::unescaped_layers;

/// The start of a secret is masked from this length, because programs and servers truncate text.
const MIN_PREFIX_BYTES: usize = 8;
/// Any other part is masked from this length. A shorter part of a URL is often an ordinary word.
const MIN_FRAGMENT_BYTES: usize = 12;

/// One way to write a secret.
#[derive(PartialEq)]
struct SecretSpelling {
    bytes: Vec<u8>,
    placeholder: String,
}

/// A part of a text, and its replacement.
type SecretMatch<'a> = (Range<usize>, &'a str);

/// A set of secrets.
#[derive(Default)]
pub struct SecretMatcher {
    spellings: Vec<SecretSpelling>,
    /// The secrets that count only in some places.
    limited: Vec<(SecretSpelling, SecretReach)>,
    /// For each run of [`MIN_SECRET_BYTES`], the index of each spelling that has it, and its offset.
    windows: BTreeMap<Vec<u8>, Vec<(usize, usize)>>,
}

impl SecretMatcher {
    pub(super) const fn new() -> SecretMatcher {
        SecretMatcher {
            spellings: Vec::new(),
            limited: Vec::new(),
            windows: BTreeMap::new(),
        }
    }

    /// Makes `placeholder` replace `value` within `reach`.
    pub fn add(&mut self, placeholder: &str, value: &[u8], reach: SecretReach) {
        let spell = |bytes| SecretSpelling {
            bytes,
            placeholder: placeholder.to_owned(),
        };
        if reach != SecretReach::Anywhere {
            let secret = (spell(value.to_vec()), reach);
            if !value.is_empty() && !self.limited.contains(&secret) {
                self.limited.push(secret);
            }
            return;
        }

        for spelling in spellings_of(value).into_iter().map(spell) {
            if self.spellings.contains(&spelling) {
                continue;
            }
            for (offset, window) in spelling.bytes.windows(MIN_SECRET_BYTES).enumerate() {
                let places = self.windows.entry(window.to_vec()).or_default();
                places.push((self.spellings.len(), offset));
            }
            self.spellings.push(spelling);
        }
    }

    /// Replaces each secret in `text` by its placeholder.
    pub fn mask<'t>(&self, text: &'t [u8]) -> Cow<'t, [u8]> {
        if self.spellings.is_empty() && self.limited.is_empty() {
            return text.into();
        }

        let mut matches = self.find_all(text);
        for layer in unescaped_layers(text) {
            let found = self.find_all(&layer.bytes).into_iter();
            matches.extend(found.map(|(range, name)| (layer.original_range(range), name)));
        }
        if matches.is_empty() {
            return text.into();
        }

        // Of overlapping matches, only the first gets a placeholder, but all of them are removed.
        matches.sort_by_key(|(range, _)| (range.start, Reverse(range.end)));
        let mut masked = Vec::new();
        let mut consumed = 0;
        for (range, placeholder) in matches {
            if range.start >= consumed {
                masked.extend(&text[consumed..range.start]);
                masked.extend(placeholder.as_bytes());
            }
            consumed = consumed.max(range.end);
        }

        masked.extend(&text[consumed..]);
        masked.into()
    }

    /// Returns the literal matches, which may overlap.
    fn find_all(&self, text: &[u8]) -> Vec<SecretMatch<'_>> {
        let mut matches = Vec::new();
        let mut at = 0;
        while at < text.len() {
            if let Some(length) = self.leading_placeholder(&text[at..]) {
                // Text can be masked twice, and a name can contain a secret.
                at += length;
            } else if let Some((length, placeholder)) = self
                .leading_secret(&text[at..])
                .max(self.limited_secret_at(text, at))
            {
                matches.push((at..at + length, placeholder));
                // Another secret may begin within the end of this one.
                at += length.saturating_sub(MIN_FRAGMENT_BYTES) + 1;
            } else {
                at += 1;
            }
        }
        matches
    }

    fn leading_placeholder(&self, text: &[u8]) -> Option<usize> {
        if !text.starts_with(b"${") {
            return None;
        }
        let limited = self.limited.iter().map(|(spelling, _)| spelling);
        (self.spellings.iter().chain(limited))
            .map(|spelling| &spelling.placeholder)
            .find(|name| text.starts_with(name.as_bytes()))
            .map(String::len)
    }

    fn limited_secret_at(&self, text: &[u8], at: usize) -> Option<(usize, &str)> {
        let matches = self.limited.iter().filter(|(spelling, reach)| {
            text[at..].starts_with(&spelling.bytes)
                && reach.covers(text, at..at + spelling.bytes.len())
        });
        matches
            .map(|(spelling, _)| (spelling.bytes.len(), spelling.placeholder.as_str()))
            .max()
    }

    /// Returns the length and the placeholder of the best match at the start of `text`.
    fn leading_secret(&self, text: &[u8]) -> Option<(usize, &str)> {
        let places = self.windows.get(text.get(..MIN_SECRET_BYTES)?)?;
        let matches = places.iter().filter_map(|&(index, offset)| {
            let SecretSpelling { bytes, placeholder } = &self.spellings[index];
            let pairs = bytes[offset..].iter().zip(text);
            let length = pairs.take_while(|(secret, seen)| secret == seen).count();
            let enough = if offset == 0 {
                MIN_PREFIX_BYTES
            } else {
                MIN_FRAGMENT_BYTES
            };
            let is_whole = length == bytes.len();
            (is_whole || length >= enough).then_some((length, is_whole, placeholder.as_str()))
        });
        matches
            .max()
            .map(|(length, _, placeholder)| (length, placeholder))
    }
}
