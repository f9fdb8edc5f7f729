//! Replaces the secrets in recorded requests, so that a saved session can be shared.

use rebound_sim::scenario::{Plan, sha256};
use rebound_sim::text::{mask_secret_bytes, names_secret};

use crate::resp::Arg;

/// The passwords that clients have sent. Equal ones get the same placeholder.
pub(super) struct SentPasswords<'a> {
    plan: &'a Plan,
    /// The hash of each password that the scenario lacks.
    unknown: Vec<String>,
}

impl SentPasswords<'_> {
    pub(super) fn new(plan: &Plan) -> SentPasswords<'_> {
        let unknown = Vec::new();
        SentPasswords { plan, unknown }
    }

    /// Returns the words of a request without secrets. A login keeps its outcome.
    pub(super) fn conceal(&mut self, words: &[Arg]) -> Vec<Arg> {
        let conceal = |(index, word): (usize, &Arg)| match password_start(words, index) {
            Some(start) => {
                let (sign, secret) = word.split_at(start);
                let secret = String::from_utf8_lossy(secret);
                let written = match sign {
                    b"#" | b"!" => sha256(&self.placeholder(secret.into_owned())),
                    _ => match self.plan.written_password(&secret) {
                        Some(written) => written,
                        None => self.placeholder(sha256(&secret)),
                    },
                };
                Arg::new([sign, written.as_bytes()].concat())
            }
            None => Arg::new(mask_secret_bytes(word)),
        };
        words.iter().enumerate().map(conceal).collect()
    }

    fn placeholder(&mut self, hash: String) -> String {
        let known = self.unknown.iter().position(|known| *known == hash);
        let index = known.unwrap_or_else(|| {
            self.unknown.push(hash);
            self.unknown.len() - 1
        });
        format!("hidden-{}", index + 1)
    }
}

/// Returns the offset of the password or its hash in the word at `index` of a request, if it has one.
fn password_start(words: &[Arg], index: usize) -> Option<usize> {
    let before = &words[..index];
    let follows = |keyword, distance| {
        let word = before.iter().nth_back(distance);
        word.is_some_and(|word| word.is_keyword(keyword))
    };

    let is_password = match &*before.first()?.to_ascii_lowercase() {
        b"auth" => index + 1 == words.len(),
        b"hello" => follows("auth", 1),
        b"migrate" => follows("auth", 0) || follows("auth2", 1),
        b"config" | b"sentinel" => {
            before.iter().any(|word| word.is_keyword("set")) && names_secret(&*before[index - 1])
        }
        b"acl" => {
            return matches!(words[index].first(), Some(b'>' | b'<' | b'#' | b'!')).then_some(1);
        }
        _ => false,
    };
    is_password.then_some(0)
}
