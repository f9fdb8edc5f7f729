//! Tests of the TUI's state and rendering, without a terminal.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use rebound_engine::Time;
use rebound_sim::client::{ClientEvent, ClientId};
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::ServerEvent;
use rebound_view::{RunState, Story, StoryFilter, StoryKind, StoryLine};

use super::app::{LoopControl, TracePaneMode, TuiApp};
use super::breakpoints::TraceBreakpoint;
use super::cursor::{CursorPosition, SeekDirection};
use super::recording::Recording;
use super::text::BAD;
use super::{handle_key, view};

mod moves;
use rebound_batch::verify::RunSpec;

fn case(scenario: &str) -> RunSpec {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../scenarios")
        .join(scenario);
    let plan = rebound_sim::scenario::load(&path).expect("a shipped scenario");
    RunSpec {
        version: plan.version,
        plan: Arc::new(plan),
        seed: 1,
        schedule: None,
    }
}

fn until(millis: u64) -> Range<Time> {
    Time::ZERO..Time(millis * 1_000_000)
}

fn trace(case: &RunSpec) -> Vec<Record> {
    let mut records = Vec::new();
    case.run(&mut records).expect("no panic");
    records
}

/// Presses keys in order. Named keys stand in angle brackets.
fn keys(app: &mut TuiApp<'_>, keys: &str) -> LoopControl {
    let mut next = LoopControl::Continue;
    let mut rest = keys;
    while let Some(first) = rest.chars().next() {
        let named = [
            ("<Enter>", KeyCode::Enter),
            ("<Esc>", KeyCode::Esc),
            ("<Right>", KeyCode::Right),
            ("<Left>", KeyCode::Left),
            ("<Home>", KeyCode::Home),
            ("<End>", KeyCode::End),
            ("<PageDown>", KeyCode::PageDown),
            ("<Tab>", KeyCode::Tab),
        ];
        let found = named.into_iter().find(|(name, _)| rest.starts_with(name));
        let (length, code) = found
            .map_or((first.len_utf8(), KeyCode::Char(first)), |(name, code)| {
                (name.len(), code)
            });
        next = handle_key(app, KeyEvent::new(code, KeyModifiers::NONE));
        rest = &rest[length..];
    }
    next
}

fn screen(app: &TuiApp<'_>, width: u16, height: u16) -> String {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("a backend");

    terminal
        .draw(|frame| view::draw(app, frame))
        .expect("drawn");
    let buffer = terminal.backend().buffer();
    let lines = buffer.content.chunks(usize::from(width)).map(|line| {
        let line: String = line.iter().map(ratatui::buffer::Cell::symbol).collect();
        line.trim_end().to_owned() + "\n"
    });
    lines.collect()
}

fn assert_shows(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in\n{text}");
    }
}

#[test]
fn every_position_has_the_state_of_the_run() {
    let case = case("handover-slow.json");
    let records = trace(&case);
    let window = until(1_330);
    let recording = Recording::new(&case, window.clone()).expect("no panic");
    let kept = recording.records().len();
    assert_eq!(recording.records(), &records[..kept]);
    assert!(records[kept].at >= window.end && records[kept - 1].at < window.end);
    let (mut run, mut story) = (RunState::new(&case.plan, case.version), Story::default());
    let tell = |record: &Record| {
        run.observe(record);
        story.render(&run, record, &StoryFilter::all())
    };
    let lines: Vec<_> = records.iter().flat_map(tell).collect();
    let all = || (0..case.plan.clients()).map(ClientId);
    // Backwards, across checkpoints and between them.
    for position in [
        kept,
        kept - 1,
        2_049,
        2_048,
        2_047,
        1_025,
        1_024,
        1_023,
        700,
        1,
        0,
    ] {
        let mut expected = RunState::new(&case.plan, case.version);
        records[..position]
            .iter()
            .for_each(|record| expected.observe(record));
        let found = recording.run_at(CursorPosition(position));
        assert_eq!(
            found.report(1, all()),
            expected.report(1, all()),
            "{position}"
        );
        assert_eq!(found.changed(), expected.changed(), "{position}");
        let from = position.saturating_sub(3);
        assert_eq!(
            recording.lines(CursorPosition(from), CursorPosition(position)),
            lines[from..position],
            "{position}"
        );
    }
}

#[test]
fn a_window_starts_with_the_preceding_state() {
    let case = case("handover-slow.json");
    let whole = Recording::new(&case, until(1_320)).expect("no panic");
    let window = Time(1_300_000_000)..Time(1_320_000_000);
    let part = Recording::new(&case, window).expect("no panic");
    let before = usize::try_from(part.before()).expect("a place");
    assert_eq!(part.records(), &whole.records()[before..]);
    let end = CursorPosition(part.records().len());
    let clients = || (0..case.plan.clients()).map(ClientId);
    for position in [CursorPosition(0), CursorPosition(7), end] {
        let same = CursorPosition(before + position.0);
        assert_eq!(
            part.run_at(position).report(1, clients()),
            whole.run_at(same).report(1, clients())
        );
    }
    assert_eq!(
        part.lines(CursorPosition(0), CursorPosition(5)),
        whole.lines(CursorPosition(before), CursorPosition(before + 5))
    );
    assert_eq!(part.report, whole.report);
}

#[test]
fn a_run_that_is_too_long_is_cut_and_says_so() {
    let case = case("handover-slow.json");
    let recording = Recording::with_limit(&case, until(1_400), 3_000).expect("no panic");
    assert_eq!(recording.records().len(), 3_000);
    assert!(recording.dropped() > 10_000);
    assert!(
        recording
            .findings()
            .iter()
            .all(|found| found.position.is_none())
    );
    let app = TuiApp::new(&recording, Some(ClientId(0)));
    assert_shows(
        &screen(&app, 80, 24),
        &["only the first 3,000 records are kept", "--from"],
    );
}

#[test]
fn breakpoints_round_trip_through_text() {
    let case = case("handover-slow.json");
    let names = case.names();
    for text in [
        "client readers/1",
        "gate StandaloneRedirect",
        "role",
        "role old",
        "failover",
        "failover new",
        "finding",
        "finding bounce",
        "bounce",
        "fault",
        "time 1.200000s",
    ] {
        let breakpoint = TraceBreakpoint::parse(text, names).expect(text);
        assert_eq!(breakpoint.words(names), text);
    }
    for (text, part) in [
        ("", "expected client G/N"),
        ("bonce", "nearest: \"bounce\""),
        ("gate StandaloneRedirct", "nearest: \"StandaloneRedirect\""),
        ("gate", "break on which gate?"),
        ("role odl", "nearest: \"old\""),
        ("finding bounces", "nearest: \"bounce\""),
        (
            "client readers/99",
            "no client \"readers/99\": there are app/0 to app/19, readers/0 to readers/4",
        ),
        ("client", "break on which client?"),
        ("time 5", "no unit"),
        ("bounce old", "unexpected"),
        ("role old new", "unexpected"),
    ] {
        let error = TraceBreakpoint::parse(text, names).expect_err(text);
        assert!(error.contains(part), "{text}: {error}");
    }
}

#[test]
fn a_run_is_stopped_where_a_breakpoint_is_hit() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, until(1_700)).expect("no panic");
    let mut app = TuiApp::new(&recording, Some(ClientId(0)));
    keys(&mut app, "abounce<Enter>");
    let mut hits = |breakpoint: &str| {
        keys(&mut app, &format!("dall<Enter><Home>a{breakpoint}<Enter>c"));
        recording
            .record_at(app.position())
            .copied()
            .expect(breakpoint)
    };
    // The first role change is old's demotion, in the middle of its failover.
    let turn = hits("role");
    assert!(
        matches!(turn.event, Event::Node(_, ServerEvent::Role { .. })),
        "{turn:?}"
    );
    assert_eq!(turn.at.to_string(), "1.319829s");
    assert_eq!(hits("role old"), turn);
    let failover = hits("failover old");
    assert_eq!(failover.at.to_string(), "1.000000s");
    assert!(matches!(hits("fault").event, Event::Fault { .. }));
    assert!(matches!(
        hits("bounce").event,
        Event::Client(
            _,
            ClientEvent::Hop {
                bounce: true,
                hops: 2,
                ..
            }
        )
    ));
    assert!(matches!(
        hits("gate ClientPause").event,
        Event::Node(_, ServerEvent::Gate { .. })
    ));
    let found = hits("finding connection-storm");
    assert_eq!(found.at.to_string(), "1.607076s");
    let client = case.names().client_named("arrivals/1").expect("a client");
    let first = hits("client arrivals/1");
    assert!(recording.concerns(&first, client));
    assert_eq!(app.followed, Some(client));
    assert!(
        recording
            .records()
            .iter()
            .take(app.position().0 - 1)
            .all(|r| !recording.concerns(r, client))
    );

    // Two of them, forward and back again.
    keys(
        &mut app,
        "dall<Enter><Home>arole old<Enter>afailover<Enter>cc",
    );
    let second = app.position();
    keys(&mut app, "c");
    let third = app.position();
    assert!(third > second);
    keys(&mut app, "C");
    assert_eq!(app.position(), second);
    keys(&mut app, "d1<Enter>");
    assert_eq!(app.breakpoints.len(), 1);
    // Without a further hit the cursor stays.
    keys(&mut app, "dall<Enter>arole new<Enter>c");
    assert_eq!(app.position(), second);
    assert_shows(
        &screen(&app, 80, 24),
        &["no breakpoint is hit after this point"],
    );
}

#[test]
fn times_words_and_the_story_are_found_both_ways() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, until(1_700)).expect("no panic");
    let client = case.names().client_named("arrivals/1").expect("a client");
    let mut app = TuiApp::new(&recording, Some(client));
    let at = |app: &TuiApp<'_>| {
        recording
            .record_at(app.position())
            .expect("a record")
            .at
            .to_string()
    };
    keys(&mut app, "t1.3s<Enter>");
    let here = app.position();
    assert!(recording.records()[here.0 - 1].at >= Time(1_300_000_000));
    assert!(recording.records()[here.0 - 2].at < Time(1_300_000_000));
    keys(&mut app, "s<Right>");
    assert_eq!(at(&app), "1.319829s");
    let first = app.position();
    keys(&mut app, "<Right><Left>");
    assert_eq!(app.position(), first);
    keys(&mut app, "s");
    keys(&mut app, "/Demotes Itself<Enter>");
    assert_eq!(at(&app), "1.319829s");
    keys(&mut app, "<End>,");
    assert_eq!(at(&app), "1.319829s");
    keys(&mut app, "/BOUNCE<Enter>");
    let bounce = app.position();
    keys(&mut app, "..,");
    assert!(app.position() > bounce);
    keys(&mut app, ",");
    assert_eq!(app.position(), bounce);
    keys(&mut app, "/no such words<Enter>");
    assert_eq!(app.position(), bounce);
    assert!(app.notice.as_ref().is_some_and(|(tone, _)| *tone == BAD));
    keys(&mut app, "<Esc>s");
    assert_eq!(app.list_mode, TracePaneMode::Story);
    assert_eq!(keys(&mut app, "?q"), LoopControl::Continue);
    assert_eq!(keys(&mut app, "q"), LoopControl::Quit);
}

#[test]
fn story_lines_are_placed_at_their_records() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, until(1_700)).expect("no panic");
    let client = case.names().client_named("arrivals/1").expect("a client");
    let story = recording.story(Some(client));
    assert!(story.len() > 20);
    assert!(story.is_sorted_by_key(|told| told.position));
    let issued = story
        .iter()
        .find(|told| told.line.words == "issues SET #0")
        .expect("told");
    let record = recording.record_at(issued.position).expect("a record");
    assert!(
        matches!(record.event, Event::Client(whose, ClientEvent::Issued { .. }) if whose == client)
    );
}

#[test]
fn the_middle_of_the_failover_is_seen_on_every_terminal() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, until(1_700)).expect("no panic");
    let mut app = TuiApp::new(&recording, Some(ClientId(0)));
    keys(&mut app, "abounce<Enter>c");
    let text = screen(&app, 80, 24);
    assert_shows(
        &text,
        &[
            "── Nodes",
            "── Clients",
            "── Records",
            "── Findings: 13 bounce, 8 connection-storm",
            "old  replica of new, failover-in-progress, link down, 22 postponed",
            "its path to",
            "new  replica of old, link up",
            "app/0  connected to",
            "readers/2*  ",
            "34 others: 1 bouncing, ",
            "▶ 1.320206s readers/2",
            "BOUNCE (`old` had already redirected it)",
            "breakpoint bounce",
            "1.320206s ",
            " seed 1 flagged, 21 findings",
        ],
    );
    let small = screen(&app, 40, 12);
    assert_shows(
        &small,
        &[
            "old  replica, failing over, link down",
            "new  replica, link up",
            "app/0",
            "▶ 1.320206s readers/2",
            "BOUNCE",
            "▶ 1.320206s bounce readers/2",
            "seed 1 flagged",
            "1.320206s",
        ],
    );
    keys(&mut app, "<Esc>");
    let wide = screen(&app, 160, 40);
    assert_shows(
        &wide,
        &[
            "handover-slow under 8.0.0-rc1",
            "connection-storm arrivals/1",
        ],
    );
    assert_shows(&screen(&app, 39, 12), &["39 by 12", "needs 40 by 12"]);
    assert_shows(&screen(&app, 30, 5), &["30 by 5"]);
    keys(&mut app, "agate StandaloneRedirct<Enter>");
    assert_shows(
        &screen(&app, 80, 24),
        &[
            "nearest: \"StandaloneRedirect\"",
            "break on: gate Standalone",
        ],
    );
    assert_shows(
        &screen(&app, 40, 12),
        &["nearest:", "break on: gate Standalone"],
    );
    keys(&mut app, "<Esc>?");
    assert_shows(
        &screen(&app, 80, 30),
        &["add a breakpoint", "       !  finding", "Esc goes back"],
    );
    let first = screen(&app, 40, 12);
    keys(&mut app, "<End>");
    let last = screen(&app, 40, 12);
    assert_shows(&first, &["or story line"]);
    assert_shows(&last, &["fault begins, ends"]);
    keys(&mut app, "<Esc>");
    assert_eq!(app.overlay, None);
}

#[test]
#[ignore = "slow: draws 2,688 screens"]
fn every_size_and_position_can_be_drawn() {
    for scenario in [
        "handover-slow.json",
        "cluster-failover.json",
        "sentinel-coordinated.json",
    ] {
        let case = case(scenario);
        let recording = Recording::with_limit(&case, until(3_000), 20_000).expect("no panic");
        let client = (recording.clients > 0).then_some(ClientId(0));
        let mut app = TuiApp::new(&recording, client);
        for step in [
            "<Home>",
            "<Right>",
            "<PageDown>",
            "s",
            "n",
            "b",
            "+",
            "<Enter>",
            "<Right>",
            "<Enter>",
            "<End>",
            "]",
            "s",
            "<Left>",
            "a",
            "x<Enter>",
        ] {
            keys(&mut app, step);
            for width in [1, 20, 40, 60, 80, 119, 120, 250] {
                for height in [1, 5, 12, 13, 16, 24, 60] {
                    screen(&app, width, height);
                }
            }
        }
    }
}

#[test]
fn many_nodes_are_scrolled() {
    let case = case("cluster-failover.json");
    let recording = Recording::with_limit(&case, until(3_000), 20_000).expect("no panic");
    let mut app = TuiApp::new(&recording, Some(ClientId(0)));
    keys(&mut app, "<End>");
    let names = recording.names;
    let first = names.node(rebound_sim::valkey::NodeId(0));
    let last = names.node(rebound_sim::valkey::NodeId(names.nodes() as u16 - 1));
    let shows = |text: &str, name: &str| text.lines().take(5).any(|line| line.starts_with(name));
    let text = screen(&app, 40, 12);
    assert!(shows(&text, first) && !shows(&text, last), "{text}");
    assert_shows(&text, &["more: ] and ["]);
    keys(&mut app, "]]]]]]]]]");
    let text = screen(&app, 40, 12);
    assert!(shows(&text, last) && !shows(&text, first), "{text}");
}

#[test]
fn the_search_goes_over_checkpoints() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, until(1_400)).expect("no panic");
    let end = CursorPosition(recording.records().len());
    let found = |start, direction| recording.search(start, direction, "demotes itself");
    let position = found(CursorPosition(0), SeekDirection::Forward).expect("a demotion");
    assert_eq!(found(end, SeekDirection::Back), Some(position));
    assert_eq!(found(position, SeekDirection::Forward), None);
    assert_eq!(found(position, SeekDirection::Back), None);
    assert_eq!(
        found(CursorPosition(position.0 - 1), SeekDirection::Forward),
        Some(position)
    );
    assert_eq!(
        found(CursorPosition(position.0 + 1), SeekDirection::Back),
        Some(position)
    );
}

#[test]
fn marks_of_the_cause_stand_in_the_story() {
    let case = case("handover-slow.json");
    let mark = StoryLine {
        at_ns: 1_100_000_000,
        kind: StoryKind::Cause,
        who: "chance".to_owned(),
        other: None,
        command: None,
        bounce: false,
        outcome: None,
        target: None,
        words: "DECIDES".to_owned(),
    };
    let mut recording = Recording::new(&case, until(1_400)).expect("no panic");
    recording.marks = vec![mark];
    let story = recording.story(None);
    let position = story
        .iter()
        .position(|told| told.line.who == "chance")
        .expect("the mark");
    assert!(story[position - 1].line.at_ns <= 1_100_000_000);
    assert!(story[position + 1].line.at_ns > 1_100_000_000);
}
