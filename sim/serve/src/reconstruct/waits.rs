//! Matches writes with the `WAIT` or `WAITAOF` that follows them on their connection.

use rebound_sim::valkey::CommandKind;

use crate::transcript::ClientTrafficTranscript;

/// Returns for each request whether a later wait confirmed it, or `None` if no wait followed.
///
/// A wait covers all earlier writes of its connection, so a retry can make up for a timeout. It
/// cannot after an error, which means that the node has been a replica in between.
pub(super) fn confirmations(transcript: &ClientTrafficTranscript) -> Vec<Option<bool>> {
    let mut by_connection = vec![None; transcript.connections.len()];
    let mut by_request = vec![None; transcript.exchanges.len()];
    for (exchange, own) in transcript.exchanges.iter().zip(&mut by_request).rev() {
        let later = &mut by_connection[exchange.connection as usize];
        if exchange.kind == CommandKind::Wait {
            let has_count = exchange.answer.is_some() && exchange.error_code().is_none();
            *later = Some(has_count && (exchange.is_wait_satisfied || *later == Some(true)));
        }
        *own = *later;
    }
    by_request
}
