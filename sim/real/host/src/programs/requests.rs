//! Adds the requests of a test, and the reads of its servers, to the journal of its machine.

use rebound_kernel::traced::{ObservedRead, ObservedRequest, ServerTraffic};
use rebound_sim::scenario::programs::held_request::HeldRequest;
use rebound_sim::scenario::programs::journal::{JournalRead, JournalRequest, MachineJournal};

use super::messages::full_text;

/// Adds `traffic`, unless the journal lacks some of the entries that it refers to.
pub(super) fn add_traffic(
    journal: &mut MachineJournal,
    traffic: ServerTraffic,
    hold: Option<HeldRequest>,
) {
    if journal.omitted > 0 {
        return;
    }

    journal.held = traffic.held.zip(hold.map(|hold| hold.length));

    let convert_request = |request: ObservedRequest| JournalRequest {
        entry: request.observation as usize,
        server: request.server,
        reply_entry: request.reply_observation.map(|entry| entry as usize),
        reply: full_text(&request.reply),
    };
    journal.requests = traffic.requests.into_iter().map(convert_request).collect();

    let convert_read = |read: ObservedRead| JournalRead {
        message: read.message as usize,
        at: read.at,
        position: read.position as usize,
    };
    journal.reads = traffic.reads.into_iter().map(convert_read).collect();

    let spans = traffic.after_timers.into_iter();
    journal.after_timers = spans
        .map(|span| span.start as usize..span.end as usize)
        .collect();
}
