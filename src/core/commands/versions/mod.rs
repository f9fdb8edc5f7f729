//! `rebound versions`: lists the server versions and proposed fixes that can be simulated.

mod releases;
mod remedies;
pub mod rules;

use std::collections::BTreeMap;
use std::iter::once;

use clap::Args;
use itertools::Itertools;
use rebound_sim::valkey::{Behaviour, FailoverRemedySet, Gate, Remedy, releases, versions};
use schemars::JsonSchema;
use serde::Serialize;

pub use self::releases::newer_release;
use self::remedies::RemedyEntry;
use self::rules::{CLUSTER, CLUSTER_NOTES, REDIS, REMEDIED, STANDALONE, VersionRuleRow};
use crate::arguments::version_named;
use crate::exit::{Exit, Failure};
use crate::output::Output;
use crate::render::document::{Table, gap, wide_paragraph};
use crate::render::text::format::{faint, labelled, name_with_aliases, wrap};
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::Left;

/// Arguments of `rebound versions`.
#[derive(Args)]
pub struct Arguments {
    /// Show one version or remedy in detail; + joins remedies to a version
    #[arg(value_name = "NAME")]
    name: Option<String>,
    /// The same as NAME
    #[arg(long = "version", hide = true, conflicts_with = "name")]
    version: Option<String>,
}

/// The output of `rebound versions --format json`.
#[derive(Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VersionList {
    /// Always `rebound.behaviours/1`.
    schema: &'static str,
    /// All versions, or the named one.
    #[serde(rename = "behaviours")]
    versions: Vec<VersionEntry>,
    /// All remedies, the named one, or those of the named version.
    remedies: Vec<RemedyEntry>,
}

/// A server version, with any remedies.
#[derive(Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct VersionEntry {
    /// The name in scenarios and on the command line.
    name: &'static str,
    /// Other accepted names.
    aliases: Vec<&'static str>,
    /// A one-sentence description.
    summary: &'static str,
    /// The source code or proposal that the rules come from.
    source: &'static str,
    /// The underlying server version.
    base: &'static str,
    /// The remedies applied to `base`.
    remedies: Vec<&'static str>,
    /// The tests in `processCommand` that a command passes, in order.
    gates: Vec<&'static str>,
    /// True if `CLIENT CAPA redirect` exists.
    capa: bool,
    /// The action of the redirect gate during the node's own failover.
    while_in_progress: &'static str,
    /// The effect of all gates during the hand-over, as a value of a scenario's `rule`.
    rule: String,
    /// The effect of a redirect on an open transaction: `leave` it, or `spoil` it so that `EXEC`
    /// aborts.
    redirect_in_multi: &'static str,
    /// The effect of a failover on blocked clients: an error at `demotion` or at `completion`, or a
    /// `redirect` at completion.
    blocked_clients: &'static str,
    /// The failover target's treatment of clients before its promotion: `redirect` or `hold`.
    failover_target: &'static str,
    /// The time at which the old primary is demoted: before it connects to the target, or once it
    /// is connected.
    demotion: &'static str,
    /// The reply to a repeated `PSYNC FAILOVER`: a refusal, or the same reply again.
    promotion: &'static str,
    /// True if a redirect carries an epoch.
    redirect_epoch: bool,
    /// True if all clients, whatever their library, wait before returning to a node that redirected
    /// them.
    client_guard: bool,
    /// True if the replication handshake includes `REPLCONF version`.
    replconf_version: bool,
    /// The effect of `CLIENT UNBLOCK … TIMEOUT` on a postponed client: the server panics or
    /// refuses.
    postponed_unblock: &'static str,
    /// True if a blocking command loses its timeout once a pause has postponed it.
    drops_postponed_timeout: bool,
    /// The old primary's reading of `+DUALCHANNELSYNC` during a failover: a refusal, or success.
    dual_channel_reply: &'static str,
    /// The time at which a replica loads the RDB of a full resync: at once, or in its next
    /// `replicationCron`.
    snapshot_load: &'static str,
    /// The time at which a primary with an empty replication stream sends its first `PING`: from
    /// the cron, or on a replica's first ACK.
    empty_stream: &'static str,
    /// True if Sentinel keeps its peers' reports that the primary is down after an outage.
    stale_down_reports: bool,
    /// The rules that changed in Redis 7.0, by name.
    redis: BTreeMap<&'static str, &'static str>,
    /// The rules of cluster mode in which versions differ, by name.
    cluster: BTreeMap<&'static str, &'static str>,
}

impl From<&'static Behaviour> for VersionEntry {
    fn from(version: &'static Behaviour) -> VersionEntry {
        let values = |rules: &[VersionRuleRow]| {
            rules
                .iter()
                .map(|rule| (rule.key, (rule.value)(version)))
                .collect()
        };
        VersionEntry {
            name: version.name,
            aliases: version.aliases.to_vec(),
            summary: version.summary,
            source: version.source,
            base: version.base.name(),
            remedies: version.remedies.iter().map(Remedy::name).collect(),
            gates: version.gates.iter().map(|gate| gate.name()).collect(),
            capa: version.capa,
            while_in_progress: rules::while_in_progress(version),
            rule: version.hand_over_rule().to_string(),
            redirect_in_multi: rules::redirect_in_multi(version),
            blocked_clients: rules::blocked_clients(version),
            failover_target: rules::failover_target(version),
            demotion: rules::describe_demotion(version),
            promotion: rules::describe_promotion(version),
            redirect_epoch: rules::redirect_epoch(version),
            client_guard: rules::client_guard(version),
            replconf_version: version.replconf_version,
            postponed_unblock: rules::postponed_unblock(version),
            drops_postponed_timeout: version.drops_postponed_timeout,
            dual_channel_reply: rules::dual_channel_reply(version),
            snapshot_load: rules::snapshot_load(version),
            empty_stream: rules::empty_stream(version),
            stale_down_reports: version.sentinel.keeps_stale_down_reports,
            redis: values(REDIS),
            cluster: values(CLUSTER),
        }
    }
}

pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    let name = arguments.name.as_ref().or(arguments.version.as_ref());
    let (chosen, remedies) = match name {
        Some(name) => find(name)?,
        None => {
            let all = versions().iter().chain(releases());
            let all = all.unique_by(|version| version.name);
            (all.collect(), Remedy::ALL.to_vec())
        }
    };

    let report = VersionList {
        schema: "rebound.behaviours/1",
        versions: chosen.iter().copied().map(VersionEntry::from).collect(),
        remedies: remedies.iter().copied().map(RemedyEntry::from).collect(),
    };
    out.report(&report, |out| match chosen[..] {
        [only] => render_detail(out, only),
        [] => remedies::text(out, &remedies),
        _ if out.verbose() => {
            let main = versions().iter().collect_vec();
            render_table(out, &main) + "\nRemedies:\n\n" + &remedies::text(out, &remedies)
        }
        _ => render_list(),
    })?;
    Ok(Exit::Clean)
}

/// Returns the named version with its remedies, or only the named remedy.
fn find(name: &str) -> Result<(Vec<&'static Behaviour>, Vec<Remedy>), Failure> {
    match version_named(name) {
        Ok(version) => Ok((vec![version], version.remedies.iter().collect())),
        Err(failure) => {
            let remedy = Remedy::ALL.into_iter().find(|remedy| remedy.name() == name);
            Ok((Vec::new(), vec![remedy.ok_or(failure)?]))
        }
    }
}

/// Renders the names of the versions, and a line for each remedy.
fn render_list() -> String {
    let lines = releases().chunk_by(|version| version.newest_patch().name);
    let lines = lines
        .into_iter()
        .map(|(newest, mut patches)| match patches.next() {
            Some(first) if first.name != newest && first.release.is_valkey() => {
                format!("{} to {newest}", first.name)
            }
            first => first
                .into_iter()
                .chain(patches)
                .map(|version| version.name)
                .join(", "),
        });
    let remedied = versions()
        .iter()
        .filter(|version| !version.remedies.is_empty());

    let longest_name = Remedy::ALL.iter().map(|remedy| remedy.name().len()).max();
    // Two columns of indentation, and two after the name.
    let column = longest_name.unwrap_or(0) + 4;
    let remedies: String = Remedy::ALL
        .iter()
        .map(|remedy| labelled(&format!("  {}", remedy.name()), column, remedy.summary()))
        .collect();

    let usage = "A line such as 9.1 means its newest patch. `rebound versions NAME` describes a \
                 version or a remedy. --verbose compares the rules of the main versions.";
    format!(
        "Versions:\n{}\nVersions with a proposed fix:\n{}\n{}{}\n{}",
        wrap(&lines.format(", ").to_string(), "  "),
        wrap(&remedied.map(|version| version.name).join(", "), "  "),
        wrap(
            "Remedies, which + adds to a version, as in 9.2+target-holds:",
            ""
        ),
        remedies,
        wrap(usage, "")
    )
}

/// Returns all gates, in the order of the first behaviour that has the most.
fn gate_rows(versions: &[&Behaviour]) -> Vec<Gate> {
    let longest = versions.iter().rev().max_by_key(|b| b.gates.len());
    let all = longest.into_iter().chain(versions);
    all.flat_map(|version| version.gates)
        .copied()
        .unique_by(|gate| gate.name())
        .collect()
}

/// Renders the tables of standalone, cluster and Redis rules, and then describes each behaviour.
fn render_table(out: &Output, versions: &[&Behaviour]) -> String {
    let mut standalone = new_table(versions);
    // A gate is a test in `processCommand` that can redirect, postpone or reject a command. Its
    // cell is its position in that behaviour's order, counted from 1.
    for gate in gate_rows(versions) {
        let positions = versions.iter().map(|behaviour| {
            let index = behaviour.gates.iter().position(|other| *other == gate);
            index.map_or("-".to_owned(), |index| (index + 1).to_string())
        });
        standalone.row(once(gate.name().to_owned()).chain(positions));
    }
    standalone.row([""]);

    // Each distinct set of cluster rules is listed under its last version, and each distinct set
    // of Redis rules under its first.
    let mut cluster: Vec<&Behaviour> = Vec::new();
    let mut redis: Vec<&Behaviour> = Vec::new();
    for version in versions
        .iter()
        .filter(|behaviour| behaviour.remedies == FailoverRemedySet::NONE)
    {
        cluster.retain(|other| other.cluster != version.cluster);
        cluster.push(version);
        if redis.iter().all(|other| other.redis != version.redis) {
            redis.push(version);
        }
    }

    let section = |heading: &str, mut table: Table, rules, columns: &[&Behaviour]| {
        rule_rows(rules, columns).for_each(|cells| table.row(cells));
        (wide_paragraph(heading) + gap() + table).text(out.view())
    };
    let mut sections = vec![
        section(
            "The order of the gates, and other rules:",
            standalone,
            STANDALONE,
            versions,
        ),
        section(
            "In cluster mode (a version that is not named follows the rules of the next one):",
            new_table(&cluster),
            CLUSTER,
            &cluster,
        ) + &wrap(CLUSTER_NOTES, ""),
        section(
            "What Redis 7.0 changed (later versions follow its rules):",
            new_table(&redis),
            REDIS,
            &redis,
        ),
    ];

    sections.extend(versions.iter().map(|behaviour| description(out, behaviour)));
    sections.join("\n")
}

/// Returns a table with a header that names each behaviour.
fn new_table(versions: &[&Behaviour]) -> Table {
    let table = Table::new("Rules").compact().text("");
    table.texts(versions.iter().map(|version| version.name))
}

fn rule_rows(
    rules: &[VersionRuleRow],
    versions: &[&Behaviour],
) -> impl Iterator<Item = impl Iterator<Item = &'static str>> {
    let rules = rules.iter();
    rules.map(|rule| once(rule.label).chain(versions.iter().map(|version| rule.display(version))))
}

fn description(out: &Output, version: &Behaviour) -> String {
    let name = name_with_aliases(out, version.name, version.aliases);
    let source = faint(out, &format!("Source: {}", version.source));
    format!("{name}\n{}{source}", wrap(version.summary, "  "))
}

fn render_detail(out: &Output, version: &Behaviour) -> String {
    let mut text = description(out, version);
    if version.remedies != FailoverRemedySet::NONE {
        text.push('\n');
        text.push_str(&remedies::text_of_version(out, version));
    }

    text.push_str("\nIts hand-over, as a rule that a scenario can state:\n  rule:\n");
    for line in version.hand_over_rule().lines() {
        text.push_str(&format!("    {line}\n"));
    }

    text.push_str("\nA command passes these gates, in this order:\n");
    for (index, gate) in version.gates.iter().enumerate() {
        text.push_str(&format!("  {}. {}\n", index + 1, gate.name()));
    }
    let list = |groups: &[&[VersionRuleRow]]| {
        let mut table = AlignedTable::new(2, [Left, Left]);
        for rules in groups {
            rule_rows(rules, &[version]).for_each(|cells| table.push(cells));
        }
        table.render()
    };
    format!(
        "{text}\n{}\nIn cluster mode:\n{}{}",
        list(&[STANDALONE, REMEDIED, REDIS]),
        list(&[CLUSTER]),
        wrap(CLUSTER_NOTES, "")
    )
}
