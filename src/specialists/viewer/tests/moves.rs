//! Tests of the opening position, navigation and the overview.

use rebound_sim::results::CheckId;

use super::*;
use crate::viewer::app::TuiOverlay;

/// Returns the record just before the cursor.
fn record(app: &TuiApp<'_>) -> Record {
    let record = app.recording.record_at(app.position());
    *record.expect("a record")
}

/// Returns the check, client and time of the finding at the cursor.
fn found(app: &TuiApp<'_>) -> (CheckId, String, String) {
    let found = app.recording.findings()[app.found().expect("a finding")];
    let finding = app.recording.finding(&found);
    let client = finding.client.clone().unwrap_or_default();
    (finding.check, client, Time(finding.shows_at()).to_string())
}

fn whole() -> Range<Time> {
    Time::ZERO..Time::NEVER
}

#[test]
fn a_run_opens_at_its_worst_finding() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, whole()).expect("no panic");
    let app = TuiApp::open_at_finding(&recording, None);
    let worst = recording.report.worst_first()[0];
    assert_eq!(worst.check, CheckId::Bounce);
    assert_eq!(record(&app).at, Time(worst.shows_at()));
    let client = app.followed.expect("a client");
    assert_eq!(
        Some(recording.names.client(client)),
        worst.client,
        "whom it is about is followed"
    );
    assert!(matches!(
        record(&app).event,
        Event::Client(whose, ClientEvent::Hop { bounce: true, .. }) if whose == client
    ));
    // The finding is explained on the first screen.
    for (width, height) in [(80, 24), (120, 40), (200, 50)] {
        let text = screen(&app, width, height);
        let words: Vec<&str> = text.split_whitespace().collect();
        assert_shows(&words.join(" "), &["redirects in a row"]);
        assert_shows(&text, &["▶ 1.320206s bounce readers/2 GET #136: "]);
    }
    // With `--client`, the TUI opens at that client's finding.
    let client = case.names().client_named("arrivals/8").expect("a client");
    let app = TuiApp::open_at_finding(&recording, Some(client));
    assert_eq!(app.followed, Some(client));
    assert_eq!(found(&app).1, "arrivals/8");
}

#[test]
fn a_run_without_findings_opens_where_the_operator_acts() {
    let clean = case("clean-failover.json");
    let recording = Recording::new(&clean, until(1_500)).expect("no panic");
    let app = TuiApp::open_at_finding(&recording, None);
    assert!(matches!(
        record(&app).event,
        Event::Node(_, ServerEvent::Operator { .. })
    ));
    assert_eq!(record(&app).at.to_string(), "1.000000s");
    assert_shows(&screen(&app, 80, 24), &["the operator's FAILOVER TO new"]);
    // Only the start-up precedes it.
    let recording = Recording::new(&clean, until(900)).expect("no panic");
    assert_eq!(
        TuiApp::open_at_finding(&recording, None).position(),
        CursorPosition(0)
    );
}

#[test]
#[ignore = "slow: records a whole run of the library"]
fn findings_are_visited_in_order() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, whole()).expect("no panic");
    let total: u64 = recording.report.findings_total.values().sum();
    assert_eq!(recording.findings().len() as u64, total, "all are listed");
    let mut app = TuiApp::new(&recording, None);
    let mut met = Vec::new();
    loop {
        keys(&mut app, "n");
        if app.notice.as_ref().is_some_and(|(tone, _)| *tone == BAD) {
            break;
        }
        met.push(found(&app));
        assert!(met.len() as u64 <= total, "`n` goes past the last finding");
        let is_hop = matches!(
            record(&app).event,
            Event::Client(_, ClientEvent::Hop { .. })
        );
        assert_eq!(
            is_hop,
            found(&app).0 == CheckId::Bounce,
            "{:?}",
            found(&app)
        );
    }
    assert_eq!(met.len() as u64, total);
    assert!(met.is_sorted_by_key(|(.., at)| at.clone()));
    assert_shows(&screen(&app, 80, 24), &["no finding after this point"]);
    keys(&mut app, "N");
    assert_eq!(found(&app), met[met.len() - 2]);
    // From between two of them.
    keys(&mut app, "<Home>nn<Right>N");
    assert_eq!(found(&app), met[1]);
}

#[test]
fn a_finding_is_chosen_from_the_list() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, whole()).expect("no panic");
    let mut app = TuiApp::open_at_finding(&recording, None);
    let here = app.position();
    keys(&mut app, "<Enter>");
    assert_eq!(app.overlay, Some(TuiOverlay::Findings(0)));
    keys(&mut app, "jjjjjj");
    let text = screen(&app, 60, 15);
    assert_shows(
        &text,
        &[
            "── Findings: 13 bounce, 8 connection-storm",
            "▶ 1.607076s connection-storm arrivals/1: ",
        ],
    );
    // The whole explanation is visible at every terminal size.
    let why = &recording.finding(&recording.findings()[6]).why;
    let end = why.split(' ').next_back().expect("a word");
    assert_shows(&text, &[end]);
    keys(&mut app, "<Esc>");
    assert_eq!((app.overlay, app.position()), (None, here));
    keys(&mut app, "<Enter><End>");
    let last = recording.findings().len() - 1;
    assert_eq!(app.overlay, Some(TuiOverlay::Findings(last)));
    let text = screen(&app, 60, 15);
    let row = text.lines().position(|line| line.starts_with('▶'));
    assert!(row.is_some_and(|row| row > 5), "it scrolls: {text}");
    keys(&mut app, "<Enter>");
    assert_eq!((app.overlay, app.found()), (None, Some(last)));
    assert_eq!(Some(app.position()), recording.findings()[last].position);
}

#[test]
fn without_findings_there_is_none_to_go_to() {
    let case = case("clean-failover.json");
    let recording = Recording::new(&case, until(1_500)).expect("no panic");
    let mut app = TuiApp::new(&recording, None);
    for (key, words) in [
        ("n", "this run has no findings"),
        ("N", "this run has no findings"),
        ("<Enter>", "this run has no findings"),
        ("b", "no bounce after this point"),
    ] {
        keys(&mut app, key);
        assert_eq!(app.position(), CursorPosition(0));
        assert_shows(&screen(&app, 80, 24), &[words]);
    }
}

#[test]
fn a_finding_between_two_records_has_a_place() {
    // Two seconds after a primary died to the nanosecond: nothing else happens just then.
    let case = case("cluster-primary-crash.json");
    let recording = Recording::new(&case, until(3_500)).expect("no panic");
    let app = TuiApp::open_at_finding(&recording, None);
    assert_eq!(found(&app).0, CheckId::NoPrimary);
    assert!(record(&app).at < Time(3_000_000_000));
    let next = recording.records()[app.position().0];
    assert!(next.at > Time(3_000_000_000));
}

#[test]
fn bounces_are_visited_in_order() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, until(1_400)).expect("no panic");
    let mut app = TuiApp::new(&recording, None);
    let is_bounce = |record: &Record| {
        matches!(
            record.event,
            Event::Client(_, ClientEvent::Hop { bounce: true, .. })
        )
    };
    let records = recording.records().iter().enumerate();
    let bounces: Vec<_> = records
        .filter(|(_, record)| is_bounce(record))
        .map(|(number, _)| CursorPosition(number + 1))
        .collect();
    keys(&mut app, "b");
    assert_eq!(app.position(), bounces[0]);
    keys(&mut app, "bb");
    assert_eq!(app.position(), bounces[2]);
    keys(&mut app, "B");
    assert_eq!(app.position(), bounces[1]);
}

#[test]
fn steps_follow_the_list_mode() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, until(1_400)).expect("no panic");
    let mut app = TuiApp::new(&recording, Some(ClientId(0)));
    keys(&mut app, "<Right>L<PageDown>");
    assert_eq!(app.position(), CursorPosition(111));
    keys(&mut app, "H<Left>");
    assert_eq!(app.position(), CursorPosition(100));
    keys(&mut app, "<Home>s<Right>");
    let mut told: Vec<CursorPosition> = app.story.iter().map(|told| told.position).collect();
    told.dedup();
    assert_eq!(app.position(), told[0]);
    keys(&mut app, "L");
    assert_eq!(app.position(), told[10]);
    keys(&mut app, "<Left>");
    assert_eq!(app.position(), told[9]);
    keys(&mut app, "<End><Right>");
    assert_shows(&screen(&app, 80, 24), &["no story line after"]);
}

/// Returns the overview without its time labels.
fn overview(app: &TuiApp<'_>, width: u16) -> String {
    let text = screen(app, width, 24);
    let line = text.lines().next().expect("a line");
    let inner = line
        .split_once(' ')
        .and_then(|(_, rest)| rest.rsplit_once(' '));
    inner.map_or(line, |(inner, _)| inner).to_owned()
}

#[test]
fn the_top_line_shows_the_whole_run() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, whole()).expect("no panic");
    let mut app = TuiApp::new(&recording, None);
    for width in [40, 60, 80, 120, 200] {
        keys(&mut app, "<Home>");
        let line = overview(&app, width);
        // The failover with its fault and what it does to clients, then the new primary.
        let marks = ["▼", "[", "x", "!", "▆", "]", "o", "P"];
        let places = marks.map(|mark| line.find(mark));
        assert!(places.iter().all(Option::is_some), "{width}: {line}");
        assert!(places.is_sorted(), "{width}: {line}");
        keys(&mut app, "<End>");
        assert!(overview(&app, width).ends_with('▼'), "{width}");
        // 1.32 s of 8 s.
        keys(&mut app, "<Home>n");
        let line = overview(&app, width);
        let column = line.chars().position(|c| c == '▼').expect("a cursor");
        let share = column as f64 / line.chars().count() as f64;
        assert!((0.14..0.18).contains(&share), "{width}: {share} {line}");
    }
    assert_shows(&screen(&app, 120, 40), &["! finding", "[~=] failover"]);
}

#[test]
fn many_findings_hide_no_failover() {
    let case = case("sentinel-classic.json");
    let recording = Recording::new(&case, until(8_000)).expect("no panic");
    let mut app = TuiApp::open_at_finding(&recording, None);
    keys(&mut app, "<Home>");
    for width in [60, 80, 200] {
        let line = overview(&app, width);
        assert!(
            line.contains("!!!") && line.contains('P'),
            "{width}: {line}"
        );
    }
}

#[test]
fn a_finding_at_the_end_is_marked_there() {
    let case = case("sentinel-classic-crash.json");
    let recording = Recording::new(&case, whole()).expect("no panic");
    let app = TuiApp::new(&recording, None);
    assert_eq!(
        recording.findings()[0].position,
        Some(CursorPosition(recording.records().len()))
    );
    assert!(overview(&app, 80).ends_with('!'));
}

#[test]
fn the_top_line_can_show_a_part() {
    let case = case("handover-slow.json");
    let recording = Recording::new(&case, whole()).expect("no panic");
    let mut app = TuiApp::open_at_finding(&recording, None);
    let all = screen(&app, 80, 24);
    keys(&mut app, "++");
    let zoom_level = screen(&app, 80, 24);
    assert_shows(&zoom_level, &["the top line shows 0s to 2s"]);
    assert!(
        zoom_level
            .lines()
            .next()
            .is_some_and(|line| line.ends_with(" 2s"))
    );
    // The overview stays still while the cursor is in its middle, and scrolls beyond that.
    keys(&mut app, "t1.4s<Enter>");
    assert!(screen(&app, 80, 24).starts_with("0s "));
    keys(&mut app, "t5s<Enter>");
    assert!(screen(&app, 80, 24).starts_with("4s "));
    let line = overview(&app, 80);
    assert!(line.contains('▼') && !line.contains('!'), "{line}");
    keys(&mut app, "N-0");
    keys(&mut app, "<Home>n");
    assert_eq!(screen(&app, 80, 24).lines().next(), all.lines().next());
    keys(&mut app, &"+".repeat(100));
    assert!(overview(&app, 80).contains('▼'));
}

#[test]
fn a_node_that_is_cut_off_leaves_room_for_others() {
    let case = case("cluster-partition.json");
    let recording = Recording::new(&case, until(1_100)).expect("no panic");
    let mut app = TuiApp::new(&recording, None);
    keys(&mut app, "<End>");
    assert_shows(
        &screen(&app, 120, 40),
        &[
            "b   primary, 5,462 slots, epoch 2",
            "c2  replica of c, link up",
        ],
    );
}
