//! The errors with which servers refuse a Sentinel's commands. Neither side logs them.

use rebound_sim::text::truncate;

/// The starts of the errors that are noted. Others are routine, such as `LOADING`.
const REFUSALS: [&str; 7] = [
    "NOAUTH",
    "NOPERM",
    "WRONGPASS",
    "DENIED",
    "MISCONF",
    "ERR unknown",
    "ERR max number",
];

/// The longest quotation of an error.
const MAX_QUOTED: usize = 100;

/// Returns the first refusal among replies, without the arguments that it quotes.
pub(super) fn first_refusal(replies: &[u8]) -> Option<String> {
    let mut errors = replies
        .split(|byte| *byte == b'\n')
        .filter_map(|line| line.strip_prefix(b"-"));
    let error = errors.find(|error| {
        REFUSALS
            .iter()
            .any(|start| error.starts_with(start.as_bytes()))
    })?;
    let text = truncate(&String::from_utf8_lossy(error.trim_ascii_end()), MAX_QUOTED);
    Some(
        text.split(", with args")
            .next()?
            .trim_end_matches('.')
            .to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_found_among_pipelined_replies() {
        let replies =
            b"+OK\r\n-ERR unknown command 'CONFIG', with args beginning with: 'REWRITE'\r\n";
        assert_eq!(
            first_refusal(replies).unwrap(),
            "ERR unknown command 'CONFIG'"
        );
        assert_eq!(
            first_refusal(b"-LOADING data\r\n-ERR No failover in progress.\r\n"),
            None
        );
    }
}
