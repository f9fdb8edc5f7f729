//! Aims that lose or delay one packet near a milestone.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{ChoiceTail, ChoiceValue, ChosenValue, Duration, SurveyedChoice};
use rebound_sim::client::ClientId;
use rebound_sim::scenario::Plan;

use super::MAX_ONE_IN;
use super::coincidence::{Coincidence, Family, UnlikelyEvent};
use super::milestones::{Milestone, MilestoneKind};
use super::survey::{Survey, initiator, surveyed_clients};

/// The packets that are tried on each side of a milestone.
const PACKETS_PER_SIDE: usize = 12;

/// A packet that is sent further from a milestone has no part in it.
const MAX_DISTANCE: Duration = Duration::secs(2);

/// The most transmissions of one packet that are lost. They delay it by 12 s or more.
const MAX_LOSSES: u64 = 6;

/// The way in which a packet is hit.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Mishap {
    Lost { times: u64 },
    Slow,
}

/// Packets that compete for the places in a family.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum PacketClass {
    /// A SYN or a SYN-ACK, whose retransmission takes a second.
    LostHandshake,
    LostData,
    Delayed,
}

impl PacketClass {
    fn of(choice: &SurveyedChoice) -> Option<PacketClass> {
        Some(match choice.tail? {
            ChoiceTail::Long(_) => PacketClass::Delayed,
            ChoiceTail::Repeats(_) if choice.name.number == 1 => PacketClass::LostHandshake,
            ChoiceTail::Repeats(_) => PacketClass::LostData,
        })
    }
}

/// Returns a family for each mishap and class, of packets between servers and of those of clients.
pub(super) fn families(survey: &Survey<'_>) -> Vec<Family> {
    let plan = survey.plan;
    let clients = plan.groups.iter().flat_map(surveyed_clients);
    let clients: BTreeSet<String> = clients.map(|it| plan.client_name(ClientId(it))).collect();

    let mut classes: BTreeMap<(bool, PacketClass), Vec<&SurveyedChoice>> = BTreeMap::new();
    for choice in &survey.choices {
        if let Some(class) = PacketClass::of(choice)
            && !mishaps(choice).is_empty()
        {
            let is_of_client = clients.contains(initiator(&choice.name.subject));
            classes
                .entry((is_of_client, class))
                .or_default()
                .push(choice);
        }
    }

    let mut families = Vec::new();
    for ((_, class), packets) in classes {
        let mut by_mishap: BTreeMap<Mishap, Family> = BTreeMap::new();
        for (packet, milestone) in nearest_first(survey, class, &packets) {
            for (mishap, value, one_in) in mishaps(packet) {
                let name = packet.name.clone();
                by_mishap.entry(mishap).or_default().push(Coincidence {
                    event: UnlikelyEvent::Packet(ChosenValue { name, value }),
                    at: packet.at,
                    milestone: Some(milestone),
                    one_in,
                });
            }
        }
        families.extend(by_mishap.into_values());
    }
    families
}

/// Returns each mishap that `choice` allows, with its value and its rarity.
fn mishaps(choice: &SurveyedChoice) -> Vec<(Mishap, ChoiceValue, u64)> {
    match (choice.tail, choice.value) {
        (Some(ChoiceTail::Long(long)), ChoiceValue::Time(drawn)) if long > drawn.times(2) => {
            let value = ChoiceValue::Time(long);
            vec![(Mishap::Slow, value, ChoiceTail::LONG_ONE_IN)]
        }
        (Some(ChoiceTail::Repeats(probability)), ChoiceValue::Number(0)) => {
            let mut losses = Vec::new();
            let mut one_in: u64 = 1;
            for times in 1..=MAX_LOSSES {
                one_in = one_in.saturating_mul(probability.one_in());
                if one_in <= MAX_ONE_IN {
                    losses.push((Mishap::Lost { times }, ChoiceValue::Number(times), one_in));
                }
            }
            losses
        }
        (Some(_) | None, _) => Vec::new(),
    }
}

/// Returns whether a packet comes from or goes to the node of `milestone`, if that has one.
fn is_involved(plan: &Plan, packet: &SurveyedChoice, milestone: &Milestone) -> bool {
    let mut ends = packet.name.subject.split(['>', '@']);
    (milestone.node).is_none_or(|node| ends.any(|end| end == plan.node_name(node)))
}

/// Pairs the `packets` around the milestones with those, the most promising first.
fn nearest_first<'c>(
    survey: &Survey<'_>,
    class: PacketClass,
    packets: &[&'c SurveyedChoice],
) -> Vec<(&'c SurveyedChoice, Milestone)> {
    let mut ranked = Vec::new();
    for milestone in survey.milestones {
        let is_near = |packet: &&&SurveyedChoice| {
            packet.at.0.abs_diff(milestone.at.0) <= MAX_DISTANCE.0
                && is_involved(survey.plan, packet, milestone)
        };
        let (earlier, later) = packets.split_at(packets.partition_point(|it| it.at < milestone.at));

        // A fault ends the recovery of earlier packets, and the rest of a failover needs later ones.
        let (weight_of_earlier, weight_of_later) =
            if matches!(milestone.kind, MilestoneKind::Fault(_)) {
                (1, 3)
            } else {
                (2, 1)
            };
        let mut add = |weight: u64, side: &mut dyn Iterator<Item = &&'c SurveyedChoice>| {
            for (place, packet) in (1..).zip(side.take(PACKETS_PER_SIDE)) {
                ranked.push((weight * place * milestone.kind.rank(), *packet, *milestone));
            }
        };
        add(weight_of_later, &mut later.iter().filter(is_near));
        if class != PacketClass::LostHandshake {
            add(weight_of_earlier, &mut earlier.iter().rev().filter(is_near));
        }
    }
    ranked.sort_by_key(|(rank, ..)| *rank);

    let mut seen = BTreeSet::new();
    ranked.retain(|(_, packet, _)| seen.insert(&packet.name));
    let pairs = ranked.into_iter();
    pairs
        .map(|(_, packet, milestone)| (packet, milestone))
        .collect()
}
