//! The harm that one run of a drill does to the application.

use std::cmp::Ordering;
use std::sync::Arc;

use rebound_batch::explain::{ExplainedOutage, run_with_phases};
use rebound_batch::verify::RunSpec;
use rebound_engine::Duration;
use rebound_import::drill::{PROBE_THINK, START, is_probe};
use rebound_sim::results::{CheckId, Owner, RunReport, StepReport};
use rebound_sim::scenario::{Plan, parse};
use rebound_sim::valkey::Behaviour;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};

use crate::arguments::RunArguments;
use crate::exit::Failure;
use crate::render::text::format::{count, short_span};

pub const SECOND: u64 = 1_000_000_000;
/// The seconds by which a fault is prolonged, to see whether an outage would end without the repair.
const PROLONGATION: u64 = 45;

/// The longest time without service. A more severe outage is greater.
#[derive(Copy, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DrillOutage {
    /// It ended by itself after this many nanoseconds.
    Ns(u64),
    /// It lasted this many nanoseconds, but the drill does not show its whole length.
    AtLeastNs(u64),
    /// It ended only because the drill healed its partition.
    UntilHealed,
    /// It ended only because the drill restarted a process or a host.
    UntilRestarted,
    /// It lasted until the end of the run.
    NeverEnds,
}

impl Ord for DrillOutage {
    fn cmp(&self, other: &Self) -> Ordering {
        let severity = |outage: &Self| match *outage {
            DrillOutage::Ns(nanos) => (nanos, 0),
            DrillOutage::AtLeastNs(nanos) => (nanos, 1),
            DrillOutage::UntilHealed => (u64::MAX, 2),
            DrillOutage::UntilRestarted => (u64::MAX, 3),
            DrillOutage::NeverEnds => (u64::MAX, 4),
        };
        severity(self).cmp(&severity(other))
    }
}

impl PartialOrd for DrillOutage {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl DrillOutage {
    /// Returns the time for which it is known to last, or `None` if it lasts until a repair.
    pub fn known_ns(self) -> Option<u64> {
        match self {
            DrillOutage::Ns(nanos) | DrillOutage::AtLeastNs(nanos) => Some(nanos),
            DrillOutage::UntilHealed | DrillOutage::UntilRestarted | DrillOutage::NeverEnds => None,
        }
    }

    pub fn needs_repair(self) -> bool {
        self.known_ns().is_none()
    }

    pub fn ends(self) -> bool {
        matches!(self, DrillOutage::Ns(_))
    }

    /// Returns whether it is shorter than `other` by more than a fifth, and by more than a second.
    pub fn is_clearly_below(self, other: DrillOutage) -> bool {
        match (self, other.known_ns()) {
            (DrillOutage::Ns(own), Some(other)) => own + SECOND.max(other / 5) < other,
            _ => self.ends(),
        }
    }

    pub fn cell(self) -> String {
        match self {
            DrillOutage::Ns(0) => "0".to_owned(),
            DrillOutage::Ns(nanos) => short_span(nanos),
            DrillOutage::AtLeastNs(0) => "unknown".to_owned(),
            DrillOutage::AtLeastNs(nanos) => format!("at least {}", short_span(nanos)),
            DrillOutage::UntilHealed => "down until healed".to_owned(),
            DrillOutage::UntilRestarted => "down until restarted".to_owned(),
            DrillOutage::NeverEnds => "down to the end".to_owned(),
        }
    }
}

/// The answer of a drill.
#[derive(Copy, Clone, Serialize, JsonSchema)]
pub struct DrillHarm {
    /// The longest outage of writes.
    pub write_outage: DrillOutage,
    /// The longest outage of reads.
    pub read_outage: DrillOutage,
    /// The longest part of an outage in which a node could have served the client, in nanoseconds.
    pub client_outage_ns: u64,
    /// The acknowledged writes that were lost.
    pub lost_writes: u64,
    /// Whether writes from long before the drill are among them.
    pub loses_old_data: bool,
}

impl DrillHarm {
    pub fn outage(self) -> DrillOutage {
        self.write_outage.max(self.read_outage)
    }

    pub fn has_lower_bound(self) -> bool {
        [self.write_outage, self.read_outage]
            .iter()
            .any(|outage| matches!(outage, DrillOutage::AtLeastNs(_)))
    }

    pub fn agrees_on_loss(self, other: DrillHarm) -> bool {
        (self.lost_writes == 0, self.loses_old_data)
            == (other.lost_writes == 0, other.loses_old_data)
    }

    pub fn differs_from(self, other: DrillHarm) -> bool {
        !self.agrees_on_loss(other)
            || self.outage().is_clearly_below(other.outage())
            || other.outage().is_clearly_below(self.outage())
    }

    /// Returns the predicate of a sentence whose subject is the drill.
    pub fn describe(self) -> String {
        let lost = if self.lost_writes == 0 {
            "no writes".to_owned()
        } else {
            count(self.lost_writes, "write")
        };
        let old = if self.loses_old_data {
            ", old ones too,"
        } else {
            ""
        };
        let outage = match self.outage() {
            DrillOutage::Ns(0) => "has no outage".to_owned(),
            outage @ (DrillOutage::Ns(_) | DrillOutage::AtLeastNs(_)) => {
                format!("has an outage of {}", outage.cell())
            }
            outage @ (DrillOutage::UntilHealed
            | DrillOutage::UntilRestarted
            | DrillOutage::NeverEnds) => format!("leaves the service {}", outage.cell()),
        };
        format!("loses {lost}{old} and {outage}")
    }
}

/// A drill that is ready to run.
#[derive(Clone)]
pub struct DrillRun {
    pub plan: Arc<Plan>,
    pub behaviour: &'static Behaviour,
    /// The second at which the drill repairs its own fault.
    pub repairs_at: Option<u64>,
}

fn duration(value: &Value) -> Option<Duration> {
    Duration::parse(value.as_str()?).ok()
}

/// Calls `edit` for every field at any depth.
fn edit_fields(value: &mut Value, edit: fn(&str, &mut Value)) {
    for (key, field) in value.as_object_mut().into_iter().flatten() {
        edit(key, field);
        edit_fields(field, edit);
    }
    value
        .as_array_mut()
        .into_iter()
        .flatten()
        .for_each(|item| edit_fields(item, edit));
}

impl DrillRun {
    fn edited(&self, edit: impl FnOnce(&mut Value)) -> Option<DrillRun> {
        let mut document = Value::clone(&self.plan.written);
        edit(&mut document);
        Some(DrillRun {
            plan: Arc::new(parse(&document.to_string(), &self.plan.path).ok()?),
            ..*self
        })
    }

    /// Returns the drill with one slow client in each group, which is quick to run.
    pub fn light(&self) -> DrillRun {
        let lighten = |document: &mut Value| {
            for group in document["clients"].as_array_mut().into_iter().flatten() {
                group["count"] = 1.into();
                group["workload"]["pace"] = json!({"closed": {"workers": 1, "think": PROBE_THINK}});
            }
        };
        self.edited(lighten).unwrap_or(self.clone())
    }

    /// Returns the light drill on the model, if that can approximate it. A process without a volume
    /// loses only its data there, and keeps its identity.
    pub fn sketch(&self) -> Option<DrillRun> {
        let keep_identity = |key: &str, field: &mut Value| match key {
            "persistence" if field == "no-volume" => *field = "none".into(),
            "volume" => *field = true.into(),
            _ => {}
        };
        let mut run = self.light();
        if why_real_servers(&run.plan).is_some() {
            run = run.edited(|document| edit_fields(document, keep_identity))?;
        }
        why_real_servers(&run.plan).is_none().then_some(DrillRun {
            behaviour: self.plan.behaviour,
            ..run
        })
    }

    /// Returns the light drill with a later repair, unless that run would be too long.
    fn prolonged(&self) -> Option<DrillRun> {
        let prolong = |key: &str, field: &mut Value| {
            if let ("lasts" | "restart_after" | "faults_until" | "load_until", Some(time)) =
                (key, duration(field))
            {
                *field = json!(time + Duration::secs(PROLONGATION));
            }
        };
        self.light()
            .edited(|document| edit_fields(document, prolong))
    }

    /// Runs it with the seed that is `offset` after the default one.
    pub fn measure(
        &self,
        offset: u64,
    ) -> Result<(DrillHarm, RunReport, Vec<ExplainedOutage>), Failure> {
        let execute = |run: &DrillRun| {
            run_with_phases(&RunSpec::new(
                Arc::clone(&run.plan),
                run.behaviour,
                RunArguments::DEFAULT_SEED + offset,
            ))
        };
        let (report, outages) = execute(self)?;
        let spans_repair = |outage: &ExplainedOutage, delay| {
            self.repairs_at.is_some_and(|second| {
                outage.ended
                    && (outage.since_ns + SECOND..=outage.until_ns)
                        .contains(&((second + delay) * SECOND))
            })
        };
        let longer = outages
            .iter()
            .find(|outage| is_probe(&outage.group) && spans_repair(outage, 0))
            .and_then(|_| self.prolonged());
        let later = longer
            .as_ref()
            .map(execute)
            .transpose()?
            .filter(|(report, _)| is_complete(report))
            .map(|(_, outages)| outages);
        let is_partition = self.plan.written["timeline"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|step| step["do"]["cut"].is_object());
        let [write_outage, read_outage] =
            [true, false].map(|of_writes| match longest(&outages, of_writes) {
                Some(outage) if !outage.ended && report.stopped.is_none() => DrillOutage::NeverEnds,
                seen if !is_complete(&report) => {
                    DrillOutage::AtLeastNs(seen.map_or(0, ExplainedOutage::length_ns))
                }
                None => DrillOutage::Ns(0),
                Some(outage) if !spans_repair(outage, 0) => DrillOutage::Ns(outage.length_ns()),
                Some(outage) => match later
                    .as_ref()
                    .and_then(|outages| longest(outages, of_writes))
                {
                    Some(whole) if whole.ended && !spans_repair(whole, PROLONGATION) => {
                        DrillOutage::Ns(whole.length_ns().max(outage.length_ns()))
                    }
                    Some(_) if is_partition => DrillOutage::UntilHealed,
                    Some(_) => DrillOutage::UntilRestarted,
                    None => DrillOutage::AtLeastNs(outage.length_ns()),
                },
            });
        let loses_old_data = report.findings.iter().any(|finding| {
            finding.check == CheckId::LostWrite && finding.at_ns < START * SECOND * 2 / 3
        });
        Ok((
            DrillHarm {
                write_outage,
                read_outage,
                client_outage_ns: later
                    .iter()
                    .flatten()
                    .chain(&outages)
                    .filter(|outage| is_probe(&outage.group))
                    .map(|outage| outage.owned_ns(Owner::Client))
                    .fold(0, u64::max),
                lost_writes: report.writes.lost,
                loses_old_data,
            },
            report,
            outages,
        ))
    }

    /// Returns the harm, unless the drill cannot run, or did not finish and so did less of it.
    pub fn harm(&self, offset: u64) -> Result<Option<DrillHarm>, Failure> {
        if self.behaviour.binaries().is_none() && why_real_servers(&self.plan).is_some() {
            return Ok(None);
        }
        let (harm, report, _) = self.measure(offset)?;
        Ok(is_complete(&report).then_some(harm))
    }
}

/// Returns whether every step of the run took effect.
pub fn is_complete(report: &RunReport) -> bool {
    report.stopped.is_none() && !report.steps.iter().any(StepReport::failed)
}

/// Returns the reason why the model cannot run `plan`, as a clause.
pub fn why_real_servers(plan: &Plan) -> Option<String> {
    plan.unsimulated_setting()
        .or_else(|| Some(plan.unsimulated_step()?.1))
}

/// Returns the probes' longest outage of one kind. That of another client would include its think time.
fn longest(outages: &[ExplainedOutage], of_writes: bool) -> Option<&ExplainedOutage> {
    outages
        .iter()
        .find(|outage| outage.of_writes == of_writes && is_probe(&outage.group))
}
