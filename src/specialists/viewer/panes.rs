//! The TUI panes that show the state of the nodes and of the clients.

use std::collections::BTreeMap;

use itertools::Itertools;
use ratatui::style::Style;
use ratatui::text::Line;
use rebound_cli::render::text::format::{client_totals, count, grouped};
use rebound_cli::render::text::table::TextAlign;
use rebound_sim::client::ClientId;
use rebound_sim::valkey::NodeId;
use rebound_view::{ActiveFaultReport, ChangedHost, NodeStateReport, RunState, join_or_count};
use textwrap::core::display_width;

use super::app::TuiApp;
use super::text::{BAD, FAINT, GOOD, PLAIN, STRONG, StyledText, WARNING};

/// The minimum width at which lines include secondary details.
pub const ROOMY_WIDTH: usize = 60;

/// The maximum number of lines for one record, client or message.
pub const MAX_LINES: usize = 4;

/// The level of detail of the node pane.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum NodePaneDetailLevel {
    /// The full state, wrapped.
    Whole,
    /// One line per node.
    Brief,
}

/// Renders the lines of each node. A large cluster has the nodes in focus and a summary of the
/// others, and lists those only once the user scrolls.
pub fn nodes(
    app: &TuiApp<'_>,
    now: &RunState,
    (detail, width): (NodePaneDetailLevel, usize),
) -> Vec<Vec<Line<'static>>> {
    let names = app.recording.names;
    let focus = app.recording.focus();
    let mut all = focus.map_or(Vec::new(), |focus| focus.nodes().to_vec());
    let in_focus = all.len();
    if focus.is_none() || app.first_node > 0 {
        let is_other = |node: &NodeId| focus.is_none_or(|focus| !focus.contains(*node));
        all.extend((0..names.nodes() as u16).map(NodeId).filter(is_other));
    }

    let indent = all
        .iter()
        .map(|node| display_width(names.node(*node)))
        .max();
    let indent = indent.unwrap_or(0).min(width / 3) + 2;
    let lines = all.into_iter().map(|node| {
        let state = now.node_state(node);
        let changed = now.changed().contains(&ChangedHost::Node(node));
        let name = format!("{}{}", state.node, if changed { "*" } else { "" });
        let name = StyledText::new(STRONG, TextAlign::Left.pad(&name, indent));
        match detail {
            NodePaneDetailLevel::Whole => {
                full_line(name, &state, width >= ROOMY_WIDTH).wrap(width, indent)
            }
            NodePaneDetailLevel::Brief if width >= ROOMY_WIDTH => {
                vec![full_line(name, &state, true).truncate(width)]
            }
            NodePaneDetailLevel::Brief => vec![brief_line(name, &state).truncate(width)],
        }
    });
    let mut lines: Vec<_> = lines.collect();

    if let Some(focus) = focus {
        let others = focus.name_others();
        let roles = focus.describe_others(now);
        let summary = format!("{others} (] lists them): {roles}");
        lines.insert(
            in_focus,
            vec![StyledText::new(FAINT, summary).truncate(width)],
        );
    }
    lines
}

fn brief_line(mut text: StyledText, state: &NodeStateReport) -> StyledText {
    let (role, tone) = match (state.up, &state.replica_of) {
        (false, _) => ("down", BAD),
        (true, Some(_)) => ("replica", PLAIN),
        (true, None) => ("primary", GOOD),
    };
    text.push(tone, role);
    if state.failover != "no-failover" || state.manual_failover {
        text.push(WARNING, ", failing over");
    }
    if let Some(link) = &state.link {
        let tone = if link == "up" { PLAIN } else { BAD };
        text.push(tone, format!(", link {link}"));
    }
    if !state.faults.is_empty() {
        text.push(BAD, ", fault");
    }
    if state.postponed > 0 {
        text.push(WARNING, format!(", {} held", grouped(state.postponed)));
    }
    text
}

/// Appends a node's state to `text` as clauses. If `roomy`, they include its replication ID and
/// offset.
fn full_line(mut text: StyledText, state: &NodeStateReport, roomy: bool) -> StyledText {
    let mut clauses = Vec::new();
    let mut add = |tone: Style, words: String| clauses.push((tone, words));
    if !state.up {
        add(BAD, format!("down, was {}", state.role));
    } else if let Some(primary) = &state.replica_of {
        add(PLAIN, format!("replica of {primary}"));
    } else {
        add(GOOD, state.role.clone());
    }

    if state.failover != "no-failover" {
        let target = state
            .target
            .as_ref()
            .filter(|target| state.replica_of.as_ref() != Some(target));
        let to = target.map_or(String::new(), |target| format!(" to {target}"));
        add(WARNING, format!("{}{to}", state.failover));
    }
    if state.manual_failover {
        add(WARNING, "manual failover".to_owned());
    }
    match state.link.as_deref() {
        Some("up") => add(PLAIN, "link up".to_owned()),
        Some(link) => add(BAD, format!("link {link}")),
        None => {}
    }
    if state.postponed > 0 {
        add(WARNING, format!("{} postponed", grouped(state.postponed)));
    }

    let cluster = state.cluster.as_ref().map(ToString::to_string);
    if let Some(cluster) = cluster.filter(|cluster| !cluster.is_empty()) {
        add(PLAIN, cluster);
    }
    for fault in &state.faults {
        add(BAD, short_description(fault).to_owned());
    }
    if roomy && let Some(replid) = &state.replid {
        add(FAINT, format!("{replid}, offset {}", grouped(state.offset)));
    }

    let last = clauses.len() - 1;
    for (number, (tone, words)) in clauses.into_iter().enumerate() {
        // Attach the comma to its clause, so that no line starts with it.
        let comma = if number < last { ", " } else { "" };
        text.push(tone, words + comma);
    }
    text
}

/// Returns a fault's description without the explanation after its colon, which is too long for the
/// pane. The report is a released JSON format, and has the fault only as this text.
fn short_description(fault: &ActiveFaultReport) -> &str {
    fault.words.split(':').next().unwrap_or_default()
}

/// Renders the followed client, and a one-line summary of the others.
pub fn clients(app: &TuiApp<'_>, now: &RunState, width: usize) -> Vec<Line<'static>> {
    let total = app.recording.clients;
    let mut lines = Vec::new();
    if let Some(client) = app.followed {
        let state = now.client_state(client);
        let changed = now.changed().contains(&ChangedHost::Client(client));
        let bounces = state.open.iter().any(|open| open.bounces > 0);
        let tone = if bounces { BAD } else { PLAIN };
        let mark = if changed { "*" } else { "" };
        let text = StyledText::new(STRONG, format!("{}{mark}  ", state.client))
            .with(tone, state.to_string())
            .with(FAINT, format!("; {}", client_totals(&state)));
        let mut followed = text.wrap(width, 2);
        followed.truncate(MAX_LINES);
        lines.extend(followed);
    }

    // Also show any other client that the current record changes.
    let others = (0..total).map(ClientId);
    let others = others.filter(|client| Some(*client) != app.followed);
    for client in others.clone() {
        if now.changed().contains(&ChangedHost::Client(client)) {
            let state = now.client_state(client);
            let text = StyledText::new(STRONG, format!("{}*  ", state.client))
                .with(PLAIN, state.to_string());
            lines.push(text.truncate(width));
        }
    }
    lines.push(others_text(now, others).truncate(width));
    lines
}

/// Counts the other clients, those that bounce, their open commands and where they are connected.
fn others_text(now: &RunState, others: impl Iterator<Item = ClientId>) -> StyledText {
    let mut places: BTreeMap<String, u64> = BTreeMap::new();
    let mut all = 0;
    let mut open = 0;
    let mut bounced = 0;
    for client in others {
        let state = now.client_state(client);
        all += 1;
        open += state.open.len() as u64;
        bounced += u64::from(state.open.iter().any(|open| open.bounces > 0));
        let position = match state.connected_to.as_slice() {
            [] => "unconnected".to_owned(),
            nodes => format!("at {}", join_or_count(nodes, "+")),
        };
        *places.entry(position).or_default() += 1;
    }

    if all == 0 {
        return StyledText::new(FAINT, "no other client");
    }
    let mut text = StyledText::new(PLAIN, format!("{} others: ", grouped(all)));
    if bounced > 0 {
        text.push(BAD, format!("{} bouncing, ", grouped(bounced)));
    }
    text.push(PLAIN, count(open, "command") + " open, ");
    let places = places.into_iter();
    let mut places = places.map(|(position, clients)| format!("{} {position}", grouped(clients)));
    text.with(PLAIN, places.join(", "))
}
