//! The text output of `rebound serve`, apart from the run report that it shares with `run`.

use rebound_cli::render::document::{Document, fact, gap, wide_paragraphs};
use rebound_cli::render::text::format::{count, counts, grouped, row, short_span, wrap};
use rebound_serve::{RealClientStats, ServerAddresses};

use super::ServeReport;

/// The lag behind the wall clock from which the output mentions it.
const LATE_NS: u64 = 100_000_000;

/// Lists the address of each listener.
pub fn addresses(title: &str, addresses: &ServerAddresses) -> String {
    let seconds = addresses.seconds;
    let mut text = wrap(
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

/// Describes each client's traffic, and anything that limits the verdict.
pub fn wire(report: &ServeReport) -> Document {
    let clients = report.wire.clients.iter().map(describe_client);
    let mut text = gap() + wide_paragraphs(clients).indented(2);

    if !report.wire.unknown_commands.is_empty() {
        text += fact("unknown", counts(&report.wire.unknown_commands));
    }
    if report.wire.keys_not_judged > 0 {
        let keys = count(report.wire.keys_not_judged as u64, "key");
        let why = format!("reads of {keys} written by commands other than plain SET, DEL or INCR");
        text += fact("not judged", why);
    }
    if report.turned_away > 0 {
        let many = count(report.turned_away, "connection");
        text += fact("refused", format!("{many}, above --max-connections"));
    }
    if report.late_ns >= LATE_NS {
        let late = short_span(report.late_ns);
        let why = format!("the servers were up to {late} behind the clock; try a lower --pace");
        text += fact("late", why);
    }
    text
}

fn describe_client(client: &RealClientStats) -> String {
    let library = client.library.as_ref();
    let library = library.map_or(String::new(), |library| format!(" ({library})"));
    let redirects = match (client.redirects, client.hops) {
        (0, _) => "no redirect".to_owned(),
        (received, 0) => format!("{} and followed none", count(received, "redirect")),
        (received, hops) => format!(
            "{} and followed {}, at most {} for one command",
            count(received, "redirect"),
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
