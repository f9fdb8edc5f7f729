//! Splits a real server's RESP2 or RESP3 reply into tokens, so that its addresses can be rewritten.
//!
//! A real client must get the server's own bytes, so a reply is split into tokens that can be put
//! together again unchanged, and is never decoded into values.

use itertools::{Itertools, chain};
use rebound_host::resp::RawRespToken;
use rebound_sim::text::words_before_credentials;

use super::{Arg, RespFrame};

/// A [`RawRespToken`] that owns its text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RespToken {
    /// The type byte, such as `+` or `$`.
    pub(crate) kind: u8,
    /// The rest of the line, or the contents of a blob.
    pub(crate) text: Vec<u8>,
    is_blob: bool,
    /// The number of values that belong to it.
    pub(crate) children: usize,
}

impl RespToken {
    pub(crate) fn is_null(&self) -> bool {
        self.kind == b'_' || (b"$*".contains(&self.kind) && !self.is_blob && self.text == b"-1")
    }

    /// Returns a short description for a story.
    pub(crate) fn summary(&self) -> String {
        let text = Arg::new(&self.text);
        match self.kind {
            b'-' | b'!' => RespFrame::Error(String::from_utf8_lossy(&text).into_owned()).summary(),
            _ if self.is_null() => RespFrame::Null.summary(),
            b'*' | b'~' | b'>' => format!("an array of {text}"),
            b'%' | b'|' => format!("a map of {text}"),
            b'$' | b'=' => RespFrame::Bulk(text).summary(),
            kind => format!("{}{text}", char::from(kind)),
        }
    }

    pub(crate) fn to_integer(&self) -> Option<i64> {
        if self.kind != b':' {
            return None;
        }
        super::arg::parse_integer(&self.text)
    }
}

/// Returns a short description of a reply, given its first tokens. It quotes a short, flat array.
pub(crate) fn summarize(reply: &[RespToken]) -> String {
    const MAX_QUOTED: usize = 4;

    let header = &reply[0];
    let is_short_array =
        b"*>".contains(&header.kind) && (1..=MAX_QUOTED).contains(&header.children);
    let Some(elements) = reply.get(1..=header.children) else {
        return header.summary();
    };
    if !is_short_array || elements.iter().any(|element| element.children > 0) {
        return header.summary();
    }

    // The reply to `CONFIG GET` has a password after the name of its setting.
    let words = elements.iter().map(|element| &*element.text);
    let shown = words_before_credentials(chain!([&b"config"[..]], words));
    let shown = shown.map_or(elements.len(), |count| count - 1);
    let texts = elements[..shown].iter().map(RespToken::summary);
    let cut = (shown < elements.len()).then(|| "…".to_owned());
    format!("[{}]", texts.chain(cut).join(", "))
}

/// Splits the first whole reply off `bytes`. Returns its tokens and its length in bytes.
pub(crate) fn split_reply(bytes: &[u8]) -> Option<(Vec<RespToken>, usize)> {
    let mut tokens = Vec::new();
    let mut rest = bytes;
    let mut missing = 1_usize;
    while missing > 0 {
        let RawRespToken {
            kind,
            text,
            is_blob,
            children,
        } = RawRespToken::split_off(&mut rest)?;
        missing = (missing - 1).saturating_add(children);
        tokens.push(RespToken {
            kind,
            text: text.to_vec(),
            is_blob,
            children,
        });
    }
    Some((tokens, bytes.len() - rest.len()))
}

/// Returns the tokens of each element of a whole aggregate.
pub(crate) fn elements(reply: &[RespToken]) -> impl Iterator<Item = &[RespToken]> {
    let mut missing = 0_usize;
    reply[1..].split_inclusive(move |token| {
        missing = missing.saturating_sub(1) + token.children;
        missing == 0
    })
}

/// Returns the bytes of a reply.
pub(crate) fn join(tokens: &[RespToken]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for token in tokens {
        bytes.push(token.kind);
        if token.is_blob {
            bytes.extend(format!("{}\r\n", token.text.len()).as_bytes());
        }
        bytes.extend(&token.text);
        bytes.extend(b"\r\n");
    }
    bytes
}

/// A server's address in the simulation, and the one at which real clients reach it.
pub(crate) struct AddressRewrite {
    pub(crate) host: [String; 2],
    pub(crate) port: [String; 2],
}

impl AddressRewrite {
    /// Replaces the address wherever a reply names it: as two neighboring values, or inside a text.
    pub(crate) fn apply(&self, tokens: &mut [RespToken]) {
        let AddressRewrite {
            host: [old_host, host],
            port: [old_port, port],
        } = self;

        for index in 0..tokens.len() {
            if tokens[index].text == old_host.as_bytes() {
                // The port follows the host in `CLUSTER SLOTS` and `ROLE`. It is the next field in
                // the replies of `SENTINEL`, and the previous one in `CLUSTER SHARDS`.
                let candidates = [index + 1, index + 2, index.wrapping_sub(2)];
                let is_port = |candidate: &usize| {
                    tokens
                        .get(*candidate)
                        .is_some_and(|token| token.text == old_port.as_bytes())
                };
                let port_index = candidates.into_iter().find(is_port);

                // A host name such as `master` can also be another value.
                let is_endpoint = index > 0 && tokens[index - 1].text == b"endpoint";
                if port_index.is_some() || is_endpoint || old_host.contains('.') {
                    tokens[index].text = host.clone().into_bytes();
                }
                if let Some(port_index) = port_index {
                    tokens[port_index].text = port.clone().into_bytes();
                }
            } else if let Ok(text) = str::from_utf8(&tokens[index].text)
                && text.contains(old_host)
            {
                let mut replaced = text.to_owned();
                // `:` is in redirects and `CLUSTER NODES`, a space in Sentinel's events, and the
                // other two are in `INFO`.
                for separator in [":", " ", ",port=", "\r\nmaster_port:"] {
                    replaced = replaced.replace(
                        &format!("{old_host}{separator}{old_port}"),
                        &format!("{host}{separator}{port}"),
                    );
                }
                tokens[index].text = replaced.into_bytes();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_is_whole_only_with_its_last_byte() {
        for reply in [
            "$-1\r\n",
            "*2\r\n$3\r\na\r\n\r\n*-1\r\n",
            "%1\r\n+k\r\n~1\r\n,1.5\r\n",
            "|1\r\n+a\r\n:1\r\n_\r\n",
        ] {
            let bytes = [reply.as_bytes(), b"+next\r\n"].concat();
            let (tokens, length) = split_reply(&bytes).unwrap();
            assert_eq!((join(&tokens), length), (reply.into(), reply.len()));
            assert!(
                (0..length).all(|cut| split_reply(&bytes[..cut]).is_none()),
                "{reply:?}"
            );
        }
    }

    #[test]
    fn addresses_lead_to_the_real_listeners() {
        let readdress = AddressRewrite {
            host: ["192.0.2.1".into(), "127.0.0.1".into()],
            port: ["6379".into(), "40001".into()],
        };
        for (before, after) in [
            (
                "-MOVED 7 192.0.2.1:6379\r\n",
                "-MOVED 7 127.0.0.1:40001\r\n",
            ),
            (
                "-MOVED 7 192.0.2.11:6379\r\n",
                "-MOVED 7 192.0.2.11:6379\r\n",
            ),
            (
                "*2\r\n$9\r\n192.0.2.1\r\n:6379\r\n",
                "*2\r\n$9\r\n127.0.0.1\r\n:40001\r\n",
            ),
            (
                "%2\r\n+port\r\n:6379\r\n+ip\r\n+192.0.2.1\r\n",
                "%2\r\n+port\r\n:40001\r\n+ip\r\n+127.0.0.1\r\n",
            ),
            (
                "$16\r\nm 192.0.2.1 6379\r\n",
                "$17\r\nm 127.0.0.1 40001\r\n",
            ),
        ] {
            let (mut tokens, _) = split_reply(before.as_bytes()).unwrap();
            readdress.apply(&mut tokens);
            assert_eq!(String::from_utf8(join(&tokens)).unwrap(), after);
        }
    }
}
