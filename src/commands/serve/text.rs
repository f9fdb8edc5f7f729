//! What `rebound serve` prints beside the text of a run.

use rebound_serve::{Addresses, ClientReport};

use super::ServeReport;
use crate::render::text::format::{count, counts, grouped, long_row, row, short_span, wrapped};

/// From how far behind the clock it is said that the servers were late.
const LATE_NS: u64 = 100_000_000;

/// Who listens where.
pub fn addresses(title: &str, addresses: &Addresses) -> String {
    let seconds = addresses.seconds;
    let mut text = wrapped(
        &format!("serving {title}, for {seconds:.1}s from the first connection"),
        "",
    );
    let all = [&addresses.nodes, &addresses.names, &addresses.sentinels];
    for listener in all.into_iter().flatten() {
        let remark = if listener.address == addresses.start {
            "  clients start here"
        } else {
            ""
        };
        text += &row(&listener.name, &format!("{}{remark}", listener.address));
    }
    text + "\n"
}

/// What the wire showed.
pub fn wire(report: &ServeReport) -> String {
    let mut text = "\n".to_owned();
    text.extend(
        report
            .wire
            .clients
            .iter()
            .map(|it| wrapped(&client(it), "  ")),
    );
    if !report.wire.unknown_commands.is_empty() {
        text += &long_row("unknown", &counts(&report.wire.unknown_commands));
    }
    if report.wire.keys_not_judged > 0 {
        let keys = count(report.wire.keys_not_judged as u64, "key");
        let why = format!("reads of {keys} written by commands other than plain SET, DEL or INCR");
        text += &long_row("not judged", &why);
    }
    if report.turned_away > 0 {
        let many = count(report.turned_away, "connection");
        text += &long_row("turned away", &format!("{many}, above --max-connections"));
    }
    if report.late_ns >= LATE_NS {
        let late = short_span(report.late_ns);
        let why = format!("the servers were up to {late} behind the clock; try a lower --pace");
        text += &long_row("late", &why);
    }
    text
}

fn client(client: &ClientReport) -> String {
    let library = client.library.as_ref();
    let library = library.map_or(String::new(), |library| format!(" ({library})"));
    let redirects = match (client.redirects, client.hops) {
        (0, _) => "no redirect".to_owned(),
        (met, 0) => format!("{} and followed none", count(met, "redirect")),
        (met, hops) => format!(
            "{} and followed {}, at most {} for one command",
            count(met, "redirect"),
            grouped(hops),
            grouped(client.longest_chain.into())
        ),
    };
    let gap = match client.longest_gap_ns {
        0 => String::new(),
        gap => format!(
            " Longest time without a served command: {}.",
            short_span(gap)
        ),
    };
    format!(
        "{}{library} got {redirects}. It sent {} over {}. Error replies: {}.{gap}",
        client.name,
        count(client.requests, "request"),
        count(
            client.connections + client.sentinel_connections,
            "connection"
        ),
        counts(&client.error_replies),
    )
}
