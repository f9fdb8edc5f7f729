//! Timelines of the shipped scenarios, compared with their traces.

use std::sync::Arc;

use super::templates::fill_template;
use super::*;
use rebound_sim::world::ScenarioRunner;

const WHOLE: TimeWindow = TimeWindow::WHOLE;

fn plan(name: &str) -> Arc<Plan> {
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("scenarios")
        .join(name);
    Arc::new(rebound_sim::scenario::load(&path).expect("a shipped scenario"))
}

/// Returns `handover-slow` on a slower network, which leaves its bounces and a tenth of its events.
fn slow_hand_over() -> Arc<Plan> {
    let mut document = serde_json::Value::clone(&plan("handover-slow.json").written);
    document["network"] = serde_json::json!({"latency": "5ms"});
    document["phases"] = serde_json::json!({"faults_until": "3500ms", "load_until": "4s"});
    let plan = rebound_sim::scenario::validate_document(&document, "handover-slow.json");
    Arc::new(plan.expect("a valid scenario"))
}

fn timeline(plan: Arc<Plan>, seed: u64, window: TimeWindow) -> (Timeline, Vec<Record>, RunReport) {
    let mut builder = TimelineBuilder::new(&plan, plan.version, window, None);
    let mut runner = ScenarioRunner::new(plan.clone(), plan.version);
    let report = runner.run(seed, &mut builder);
    let mut records = Vec::new();
    runner.run(seed, &mut records);
    (builder.finish(&report), records, report)
}

#[test]
fn every_record_is_an_event_in_its_own_words() {
    let (timeline, records, _) = timeline(slow_hand_over(), 1, WHOLE);
    let events = &timeline.events;
    assert_eq!(events.len() as usize, records.len());
    assert_eq!(timeline.window, WHOLE);
    let plan = slow_hand_over();
    let mut run = RunState::new(&plan, plan.version);
    let mut numbers = events.numbers.iter();
    let mut at = 0;
    for (index, record) in records.iter().enumerate() {
        at += events.since_last[index];
        assert_eq!(at, record.at.nanos());
        run.observe(record);
        let line = story::render_line(&run, record);
        let text = fill_template(
            &timeline.texts.sentences[events.sentence[index] as usize],
            &mut numbers,
        );
        assert_eq!(text, line.words);
        assert_eq!(timeline.lanes[events.lane[index] as usize].name, line.who);
        let other = events.other[index].checked_sub(1);
        let other = other.map(|lane| timeline.lanes[lane as usize].name.clone());
        assert_eq!(other, line.other);
    }
    assert_eq!(numbers.next(), None);
}

#[test]
fn the_last_state_of_a_client_is_the_one_that_replay_reports() {
    let window = TimeWindow {
        from: 0,
        until: Some(2_000_000_000),
    };
    let (timeline, records, _) = timeline(slow_hand_over(), 1, window);
    let states = &timeline.states;
    let mut numbers = states.numbers.iter();
    let mut latest = vec![String::new(); timeline.lanes.len()];
    for (lane, sentence) in states.lane.iter().zip(&states.sentence) {
        let template = &timeline.texts.sentences[*sentence as usize];
        latest[*lane as usize] = fill_template(template, &mut numbers);
    }

    let plan = slow_hand_over();
    let mut run = RunState::new(&plan, plan.version);
    for record in records.iter().filter(|record| window.contains(record.at)) {
        run.observe(record);
    }
    for (client, _) in run.clients() {
        let lane = plan.nodes.len() + client.0 as usize;
        assert_eq!(latest[lane], run.client_state(client).to_string());
    }
}

#[test]
fn each_redirect_that_is_followed_is_an_arrow_with_its_number_and_its_gate() {
    let (timeline, _, report) = timeline(slow_hand_over(), 1, WHOLE);
    let events = &timeline.events;
    let (mut arrows, mut bounces) = (0, 0);
    for index in 0..events.len() as usize {
        if events.class[index] == TimelineEventClass::Redirect && events.hop[index] > 0 {
            arrows += 1;
            bounces += events.hop[index] & 1;
            let gate = index - events.decided[index] as usize;
            assert_ne!(events.decided[index], 0);
            let sentence = &timeline.texts.sentences[events.sentence[gate] as usize];
            assert!(sentence.contains("and redirects it"), "{sentence}");
            assert_eq!(events.lane[gate] + 1, events.other[index]);
        }
    }
    assert_eq!((arrows, bounces), (report.hops.total, report.bounces.total));
    let flagged = timeline.findings.iter().filter_map(|finding| finding.lane);
    assert!(flagged.count() > 3);
}

#[test]
fn bands_show_the_failover_and_its_fault() {
    let (timeline, records, _) = timeline(slow_hand_over(), 1, WHOLE);
    let of = |kind| {
        let bands = timeline.bands.iter().filter(move |band| band.kind == kind);
        bands.collect::<Vec<_>>()
    };
    let [waiting] = of(StateBandKind::WaitingForSync)[..] else {
        panic!("one failover waits once");
    };
    let [underway] = of(StateBandKind::InProgress)[..] else {
        panic!("one failover is in progress once");
    };
    assert_eq!(waiting.until, underway.from);
    let [clog] = of(StateBandKind::Fault)[..] else {
        panic!("one fault");
    };
    let faults = records
        .iter()
        .filter(|record| matches!(record.event, Event::Fault { .. }))
        .map(|record| record.at.nanos())
        .collect::<Vec<_>>();
    assert_eq!([clog.from, clog.until], faults[..]);
    // Each node has exactly one role band at every instant.
    for node in 0..2 {
        let mut at = 0;
        for band in &timeline.bands {
            let role = band.kind <= StateBandKind::Absent;
            if band.lane == node && role {
                assert_eq!(band.from, at);
                at = band.until;
            }
        }
        assert_eq!(at, timeline.end);
    }
}

#[test]
fn only_undelivered_messages_are_listed_as_such() {
    let (timeline, ..) = timeline(plan("psync-reply-lost.json"), 1, WHOLE);
    let [lost] = &timeline.undelivered[..] else {
        panic!("one message is lost");
    };
    assert!(lost.lost);
    let name = |lane: u32| timeline.lanes[lane as usize].name.as_str();
    assert_eq!((name(lost.from), name(lost.to)), ("new", "old"));
    let text = &timeline.texts.sentences[lost.text as usize];
    assert!(text.starts_with("+CONTINUE"), "{text}");
}

#[test]
fn a_window_starts_with_the_preceding_states() {
    let window = TimeWindow {
        from: 2_000_000_000,
        until: Some(2_100_000_000),
    };
    let (part, ..) = timeline(slow_hand_over(), 1, window);
    let (whole, ..) = timeline(slow_hand_over(), 1, WHOLE);
    assert!(part.events.len() > 100 && part.events.len() < whole.events.len());
    assert!(part.events.since_last[0] >= window.from);
    assert_eq!(part.bands, {
        let mut bands = whole.bands;
        for band in &mut bands {
            let words = &whole.texts.sentences[band.text as usize];
            let index = part.texts.sentences.iter().position(|text| text == words);
            band.text = index.expect("the same words") as u32;
        }
        bands
    });
}

#[test]
fn commands_are_followed_to_their_ends() {
    let (timeline, _, report) = timeline(plan("canary.json"), 1, WHOLE);
    let events = &timeline.events;
    let count = |wanted| {
        let progress = events.progress.iter();
        progress.filter(|progress| wanted == **progress).count() as u64
    };
    assert_eq!(count(CommandEventKind::Issued), report.commands.issued);
    assert_eq!(count(CommandEventKind::Failed), report.commands.failed);
    let served = count(CommandEventKind::Read) + count(CommandEventKind::Written);
    assert_eq!(served, report.commands.served);
    let ends = events.progress.iter().zip(&events.took);
    let took = ends.filter(|(progress, _)| **progress == CommandEventKind::Written);
    assert!(took.clone().count() > 0 && took.clone().all(|(_, took)| *took > 0));
}

/// Returns the node and label of each band of a kind.
fn bands(timeline: &Timeline, kind: StateBandKind) -> Vec<(&str, &str, [u64; 2])> {
    let bands = timeline.bands.iter().filter(|band| band.kind == kind);
    let told = bands.map(|band| {
        (
            timeline.lanes[band.lane as usize].name.as_str(),
            timeline.texts.sentences[band.text as usize].as_str(),
            [band.from, band.until],
        )
    });
    told.collect()
}

#[test]
fn two_writable_primaries_are_marked_while_they_overlap() {
    let (timeline, _, report) = timeline(plan("two-primaries-amplified.json"), 1, WHOLE);
    let [(old, new_too, one), (new, old_too, other)] =
        bands(&timeline, StateBandKind::TwoPrimaries)[..]
    else {
        panic!("there are two once");
    };
    assert_eq!([old, new_too], ["old", "new accepts writes, too"]);
    assert_eq!([new, old_too], ["new", "old accepts writes, too"]);
    assert_eq!(one, other);
    let found = report.findings.iter();
    let mut found = found.filter(|finding| finding.check.name() == "two-primaries");
    assert!(found.all(|finding| (one[0]..=one[1]).contains(&finding.at_ns)));
    let (clean, ..) = self::timeline(plan("clean-failover.json"), 1, WHOLE);
    assert_eq!(bands(&clean, StateBandKind::TwoPrimaries), []);
}

#[test]
fn a_partitioned_cluster_shows_its_failure_flags() {
    let (timeline, ..) = timeline(plan("cluster-partition.json"), 1, WHOLE);
    let of_a = |kind| {
        let bands = bands(&timeline, kind).into_iter();
        bands.filter(|(node, ..)| *node == "a").collect::<Vec<_>>()
    };
    let [(_, down, [from, until])] = of_a(StateBandKind::PrimaryDown)[..] else {
        panic!("a is in the minority once");
    };
    assert!(down.contains("could not reach a majority"), "{down}");
    let fails = of_a(StateBandKind::Doubted);
    let all = fails
        .iter()
        .find(|(_, words, _)| *words == "b, c, a2, b2 and c2 mark it as failed (FAIL)");
    let (.., [marked, reached]) = all.expect("all others agree");
    assert!(*marked > from && *reached > until - 1_000_000_000);
    let elected = bands(&timeline, StateBandKind::Election);
    assert!(elected.iter().all(|(node, ..)| *node == "a2") && !elected.is_empty());
    let primaries = bands(&timeline, StateBandKind::Primary);
    let (.., [promoted, _]) = primaries
        .iter()
        .find(|(node, words, _)| *node == "a2" && words.starts_with("primary, 5,461 slots, epoch "))
        .expect("a2 takes over");
    assert_eq!(elected.last().map(|(.., [_, until])| until), Some(promoted));
}

#[test]
fn runs_diverge_where_their_rules_differ() {
    let plan = slow_hand_over();
    let under = |name: &str| {
        let version = Behaviour::named(name).expect("a behaviour");
        let mut builder = TimelineBuilder::new(&plan, version, WHOLE, None);
        let report = ScenarioRunner::new(plan.clone(), version).run(1, &mut builder);
        builder.finish(&report)
    };
    let [broken, cured] = ["8.0.0-rc1", "merged"].map(under);
    assert_eq!(RunDivergence::find(&broken, &under("8.0.0-rc1")), None);
    let parting = RunDivergence::find(&broken, &cured).expect("a difference");
    let (one, other) = (parting.one.expect("more"), parting.other.expect("more"));
    assert_eq!((&*one.who, one.at), ("old", parting.at));
    assert_eq!((&*other.who, other.at), ("old", parting.at));
    assert!(one.what.contains("and redirects it"), "{}", one.what);
    assert!(other.what.contains("and postpones it"), "{}", other.what);
}

#[test]
fn a_sentinel_lane_shows_down_hosts_and_its_failover() {
    let (timeline, ..) = timeline(plan("sentinel-classic-crash.json"), 1, WHOLE);
    let of = |node: &str, kind| -> Vec<String> {
        let bands = bands(&timeline, kind).into_iter();
        let own = bands.filter(|(name, ..)| *name == node);
        own.map(|(_, words, _)| words.to_owned()).collect()
    };
    let mut sentinels = ["sentinel/0", "sentinel/1", "sentinel/2"];
    sentinels.sort_by_key(|name| of(name, StateBandKind::Election).len());
    let [follower, _, leader] = sentinels;
    assert_eq!(
        of(leader, StateBandKind::Election),
        [
            "asks for votes to fail old over, epoch 1",
            "leads the failover of old: looks for a replica",
            "leads the failover to new",
        ]
    );
    assert_eq!(of(follower, StateBandKind::Election), [""; 0]);
    assert_eq!(
        of(leader, StateBandKind::SeesDown)[..3],
        [
            "sees old down (sdown)",
            "sees old down (odown)",
            "sees old down (sdown)",
        ]
    );
}

#[test]
fn a_sentinel_whose_host_is_down_has_no_view_of_the_primary() {
    let text = r#"{"name": "s", "nodes": [{"name": "old"}], "sentinel": {"down_after": "1s"},
        "timeline": [{"at": "1s", "do": {"crash": {"node": "old"}}},
                     {"at": "4s", "do": {"host_down": {"node": "sentinel/0", "lasts": "3s"}}}],
        "phases": {"faults_until": "8s", "load_until": "10s"}}"#;
    let plan = Arc::new(rebound_sim::scenario::parse(text, "s").expect("a scenario"));
    let mut builder = TimelineBuilder::new(&plan, plan.version, WHOLE, None);
    let report = ScenarioRunner::new(plan.clone(), plan.version).run(1, &mut builder);
    let timeline = builder.finish(&report);

    let sees_down_at = |seconds: u64| {
        let at = seconds * 1_000_000_000;
        let all = bands(&timeline, StateBandKind::SeesDown);
        all.iter()
            .any(|(lane, _, [from, until])| *lane == "sentinel/0" && (*from..*until).contains(&at))
    };
    assert_eq!([3, 5, 9].map(sees_down_at), [true, false, true]);
}
