//! Aims that shorten the pause before a hand-over.
//!
//! The pause lasts until the replica's cron sends its next ACK, for up to a second. By then a busy
//! writer is paused, so its writes meet the hand-over only if that ACK comes at once.

use rebound_engine::{ChoiceValue, ChosenValue, Duration, RandomChoiceName};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;
use rebound_view::short_span;

use super::coincidence::{Coincidence, Family, UnlikelyEvent, one_in};
use super::milestones::{Milestone, MilestoneKind};
use super::moments::PRECISION;
use super::survey::Survey;

const SECOND: Duration = Duration::secs(1);

/// The phase of the timer that ends a node's pause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct AimedTimer {
    /// The node that pauses.
    node: NodeId,
    name: RandomChoiceName,
    phase: Duration,
    /// The period of a modelled replica's cron. All real servers share one phase instead.
    cron_period: Option<Duration>,
    /// The length of the pause to aim at.
    wanted: Duration,
}

/// Returns the start and the length of the first pause of `node` that has led to a hand-over.
fn pause_of(milestones: &[Milestone], node: NodeId) -> Option<(Milestone, Duration)> {
    let first_of = |kind| (milestones.iter()).find(|it| it.kind == kind && it.node == Some(node));
    let pause = first_of(MilestoneKind::Pause)?;
    let hand_over = first_of(MilestoneKind::HandOver).filter(|it| it.at > pause.at)?;
    Some((*pause, hand_over.at.since(pause.at)))
}

/// Converts between the choice `cron` and the time of the first replication cron. The choice counts
/// the whole periods that have passed, and the rest is the time to the next tick.
fn mirror(phase: Duration, period: Duration) -> Duration {
    let ticks = SECOND.0 / period.0;
    let remaining = (ticks - phase.0 / period.0 % ticks) % ticks;
    Duration(remaining * period.0 + phase.0 % period.0)
}

impl AimedTimer {
    pub fn choice(&self) -> ChosenValue {
        ChosenValue {
            name: self.name.clone(),
            value: ChoiceValue::Time(self.phase),
        }
    }

    /// Returns it with an earlier ACK, unless the pause among `milestones` is short enough.
    pub fn corrected(&self, milestones: &[Milestone]) -> Option<AimedTimer> {
        let (_, length) = pause_of(milestones, self.node)?;
        if length <= self.wanted.times(2) {
            return None;
        }

        // Crons run slightly late, and an ACK that comes too early costs a whole second.
        let excess = length.min(SECOND) - self.wanted.min(length);
        let earlier = excess.0 / 100 * 99;
        let phase = match self.cron_period {
            Some(period) => {
                let due = (mirror(self.phase, period).0 + SECOND.0 - earlier) % SECOND.0;
                mirror(Duration(due), period)
            }
            None => Duration((self.phase.0 + earlier) % SECOND.0),
        };
        Some(AimedTimer {
            phase,
            ..self.clone()
        })
    }

    pub fn describe(&self, plan: &Plan, milestones: &[Milestone]) -> String {
        let node = plan.quoted_node(self.node);
        match pause_of(milestones, self.node) {
            Some((_, length)) => {
                let length = short_span(length.0);
                format!("{node} pauses writes for {length} before the hand-over")
            }
            None => format!("the replica of {node} sends its ACK at another time"),
        }
    }
}

/// Returns one family, with an aim for each replica of a node that hands over.
pub(super) fn families(survey: &Survey<'_>) -> Vec<Family> {
    let plan = survey.plan;
    let replicas = (0..).map(NodeId).zip(&plan.nodes);
    let aims = replicas.filter_map(|(id, node)| shorten_pause(survey, node.replica_of?, id));
    vec![aims.collect()]
}

fn shorten_pause(survey: &Survey<'_>, primary: NodeId, replica: NodeId) -> Option<Coincidence> {
    let plan = survey.plan;
    let (pause, _) = pause_of(survey.milestones, primary)?;

    let (choice, cron_period) = match survey.first_choice(plan.node_name(replica), "cron") {
        Some(choice) => {
            let hz = plan.nodes[usize::from(replica.0)].config.hz;
            (choice, Some(Duration(SECOND.0 / u64::from(hz))))
        }
        None => {
            let mut choices = survey.choices.iter();
            (choices.find(|choice| choice.name.what == "phase")?, None)
        }
    };
    let ChoiceValue::Time(phase) = choice.value else {
        return None;
    };

    // The replica must have had the last write before it sends the ACK.
    let [path, _] = plan.path_profiles(plan.node_host(replica), plan.node_host(primary));
    let wanted = path.latency.sample(1 << 63).times(3) + Duration::micros(50);
    let drawn = AimedTimer {
        node: primary,
        name: choice.name.clone(),
        phase,
        cron_period,
        wanted,
    };
    Some(Coincidence {
        event: UnlikelyEvent::Timer(drawn.corrected(survey.milestones)?),
        at: pause.at,
        milestone: Some(pause),
        one_in: one_in(wanted.max(PRECISION), SECOND),
    })
}
