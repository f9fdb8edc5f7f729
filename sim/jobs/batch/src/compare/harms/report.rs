//! The report types of the table of harms.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::harm_change::HarmChange;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::own_versions::OwnVersions;

/// The harm to clients under each behaviour or variant.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HarmTable {
    /// The rows. The first of each case is its baseline.
    pub rows: Vec<HarmRow>,
    /// The processes whose version is not that of each row. Missing if there are none, or if the
    /// scenario's file was not at hand when shards were merged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_versions: Option<OwnVersions>,
}

/// The harm to clients under one behaviour or variant.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HarmRow {
    /// The name of the behaviour or variant.
    pub label: String,
    /// The number of runs.
    pub runs: u64,
    /// The number of flagged runs.
    pub flagged: u64,
    /// The number of inconclusive runs.
    pub inconclusive: u64,
    /// The client groups, in the scenario's order.
    pub groups: Vec<GroupHarm>,
    /// The acknowledged writes that were at risk when their runs ended. Missing if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes_at_risk: Option<u64>,
    /// True if the runs had a hand-over, in which the demoted primary answers the reads of some
    /// client group. Those can be stale, even if none of these runs shows it.
    pub allows_stale_reads: bool,
    /// Each check that has findings here or in the baseline. Null for the baseline, and if an
    /// earlier release ran some of the seeds.
    pub against_first: Option<Vec<FindingChange>>,
    /// The row's rank among `variants`. Missing in other tables, and in those of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standing: Option<RowStanding>,
}

impl HarmRow {
    /// Returns whether the runs could not count some group's lost writes, and put none at risk.
    pub fn has_unknown_loss(&self) -> bool {
        let mut groups = self.groups.iter();
        self.writes_at_risk.is_none() && groups.any(|group| group.lost_writes.is_none())
    }
}

/// The rank of a row among the rows of its case.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RowStanding {
    /// The given values, such as `library=lettuce version=9.1`. Empty if there is only one case.
    pub case: String,
    /// The file or the value that sets the row apart in its case, such as `rule=forward`.
    pub choice: String,
    /// The choices of this case that are clearly better in some harm, and worse in none. If a part of
    /// the row's rule never ran, its harm is unknown, and every clean row is among them.
    pub beaten_by: Vec<String>,
    /// True if a part of the row's stated rule never ran or, without one, no request met its hand-over.
    pub is_hand_over_untested: bool,
}

/// The harm to one client group. Counts are totals over all runs. A count is null if it is
/// unknown: none was found, but some run could not have shown one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GroupHarm {
    /// The group's name.
    pub group: String,
    /// The clients that the `bounce` check flagged.
    pub bounced_clients: Option<u64>,
    /// The errors that reached applications, by code.
    pub errors: BTreeMap<String, u64>,
    /// The commands that had not ended when their run did.
    pub unfinished_commands: u64,
    /// The longest time that a client's reads went unserved, in nanoseconds. Null without reads.
    pub read_wait_ns: Option<u64>,
    /// The longest time that a client's writes went unserved, in nanoseconds. Null without writes.
    pub write_wait_ns: Option<u64>,
    /// `read-outage` or `write-outage`, if some run ended during it. Its wait then only measures the run.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub endless: BTreeSet<String>,
    /// The commands whose acknowledged writes were gone at the end.
    pub lost_writes: Option<u64>,
    /// The reads that returned an overwritten value.
    pub stale_reads: Option<u64>,
}

/// The findings of one check, compared seed by seed with the first row.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FindingChange {
    /// The check's name.
    pub check: String,
    /// The seeds with a finding in the first row.
    pub before: u64,
    /// The seeds with a finding in this row.
    pub after: u64,
    /// The seeds with a finding in the first row, whose run in this row rules one out.
    pub gone: u64,
    /// The seeds with a finding in this row, whose run in the first row rules one out.
    pub new: u64,
    /// The seeds with a finding in one row, whose other run was inconclusive or lacked the check.
    pub not_judged: u64,
    /// The two-sided p-value of McNemar's exact test of `gone` against `new`.
    pub p_value: f64,
    /// The conclusion.
    pub trend: FindingTrend,
    /// The harm that has taken the finding's place. Missing unless the trend is `replaced`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_by: Option<HarmChange>,
}

/// The conclusion from a check's findings in paired seeds.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum FindingTrend {
    /// No seed has the finding any more, and that is significant.
    Gone,
    /// Significantly fewer seeds have it.
    Rarer,
    /// No seed has it any more, but too few had it to rule out chance.
    PerhapsGone,
    /// Fewer seeds have it, but its harm or a worse one has significantly grown.
    Replaced,
    /// Both rows have it, and neither in significantly more seeds.
    Remains,
    /// Only this row has it, but in too few seeds to rule out chance.
    PerhapsNew,
    /// Significantly more seeds have it.
    MoreFrequent,
    /// Only this row has it, and that is significant.
    New,
    /// Only one row has it, and runs of the other could not have shown it.
    NotJudged,
}
