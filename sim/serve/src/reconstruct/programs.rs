//! Assigns the inferred clients to the programs that ran in virtual time.

use std::collections::BTreeSet;

use rebound_sim::client::ClientId;

use crate::config::SessionConfig;
use crate::transcript::ClientTrafficTranscript;

/// Renumbers the clients so that each program has its own, at least one, in the order of the
/// programs. Returns how many each has. A session of `serve` is left as it is.
pub(super) fn split_by_program(
    config: &SessionConfig,
    transcript: &ClientTrafficTranscript,
    names: &mut Vec<String>,
    owners: &mut [ClientId],
) -> Vec<usize> {
    if config.program_count() == 0 {
        return Vec::new();
    }
    let programs = transcript
        .connections
        .iter()
        .map(|it| it.program.map_or(0, |it| it.index));
    let mut clients = vec![BTreeSet::new(); config.program_count()];
    for (program, owner) in programs.clone().zip(&*owners) {
        clients[program].insert(*owner);
    }
    for without_connections in clients.iter_mut().filter(|own| own.is_empty()) {
        without_connections.insert(ClientId(0));
    }
    let counts: Vec<usize> = clients.iter().map(BTreeSet::len).collect();
    for (program, owner) in programs.zip(owners) {
        let first: usize = counts[..program].iter().sum();
        *owner = ClientId((first + clients[program].range(..*owner).count()) as u32);
    }
    *names = clients
        .iter()
        .flatten()
        .map(|old| names[old.0 as usize].clone())
        .collect();
    counts
}
