//! Checks that every text about a run is a well-formed sentence: story lines, host states, diagram
//! labels and findings. Each scenario runs under a rotating quarter of its expected behaviours.
//!
//! No other test sees most of these sentences. Their typical flaws are mechanical: a string
//! continued without a backslash, empty brackets, or an unformatted placeholder.

use std::collections::BTreeSet;
use std::fs;
use std::mem::{Discriminant, discriminant};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use rebound_sim::ScenarioRunner;
use rebound_sim::client::ClientId;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{Plan, load};
use rebound_sim::trace::{Event, OutgoingMessage, Record, Sink, TraceLevel};
use rebound_sim::valkey::Behaviour;
use rebound_view::diagram::{DiagramBuilder, DiagramRowContent, SequenceDiagram};
use rebound_view::{ChangedHost, RunState, Story, StoryFilter, render_line};
use serde_json::Value;

const SEED: u64 = 1;

/// An extra behaviour for every scenario. It is the only one under which clients ignore redirects.
const EPOCHS: &str = "8.0.1+epoch-redirect";

/// Each scenario is run under one in this many of its behaviours.
const TURNS: usize = 4;

/// The mark at the end of a label that was cut to fit.
const CUT: char = '…';

/// Returns the flaw of a sentence, if it has one.
fn flaw(sentence: &str) -> Option<&'static str> {
    if sentence.contains("  ") {
        return Some("two spaces in a row");
    }
    if sentence.starts_with(' ') || sentence.ends_with(' ') {
        return Some("a space at its edge");
    }
    if sentence.contains(" ,") || sentence.contains(" ;") || sentence.contains(",,") {
        return Some("punctuation that follows nothing");
    }
    // The hash tag of a key, as in `{16}:16`, is no placeholder.
    let is_tag = |part: &str| {
        part.split_once("}:")
            .is_some_and(|(tag, rest)| tag.parse::<u32>().is_ok() && !rest.contains('}'))
    };
    let mut parts = sentence.split('{');
    if parts.next().is_some_and(|start| start.contains('}')) || !parts.all(is_tag) {
        return Some("a brace");
    }
    if sentence.contains("()") || sentence.contains("[]") {
        return Some("brackets with nothing in them");
    }
    if sentence.ends_with(CUT) {
        return None;
    }
    if !sentence.matches('"').count().is_multiple_of(2) {
        return Some("a quotation that does not end");
    }
    let mut open = Vec::new();
    for character in sentence.chars() {
        match character {
            '(' => open.push(')'),
            '[' => open.push(']'),
            ')' | ']' if open.pop() != Some(character) => {
                return Some("a bracket that closes nothing");
            }
            _ => {}
        }
    }
    (!open.is_empty()).then_some("a bracket that does not close")
}

/// A sink that collects every text about a run.
struct SentenceCollector {
    recorder: DiagramBuilder,
    run: RunState,
    condensed: Story,
    filter: StoryFilter,
    records: u64,
    /// The number of records of each kind so far.
    met: Vec<(Discriminant<Event>, u64)>,
    sentences: BTreeSet<String>,
}

impl SentenceCollector {
    /// The first this many records of each kind are rendered.
    const TOLD: u64 = 200;

    /// After that, one in this many. A prime avoids sampling in step with the clients.
    const OF_THE_REST: u64 = 31;

    fn new(plan: &Arc<Plan>, version: &'static Behaviour) -> SentenceCollector {
        let filter = StoryFilter::story(vec![ClientId(0)]);
        SentenceCollector {
            recorder: DiagramBuilder::new(plan, version, filter.clone(), None),
            run: RunState::new(plan, version),
            condensed: Story::default(),
            filter,
            records: 0,
            met: Vec::new(),
            sentences: BTreeSet::new(),
        }
    }

    /// Returns `true` if this record is rendered on its own. Sends and replies are sampled, since
    /// hundreds of thousands differ only in a number.
    fn is_sampled(&mut self, event: &Event) -> bool {
        self.records += 1;
        let kind = discriminant(event);
        let index = self.met.iter().position(|(met, _)| *met == kind);
        let index = index.unwrap_or_else(|| {
            self.met.push((kind, 0));
            self.met.len() - 1
        });
        self.met[index].1 += 1;
        self.met[index].1 <= Self::TOLD || self.records.is_multiple_of(Self::OF_THE_REST)
    }

    fn add(&mut self, sentence: String) {
        self.sentences.insert(sentence);
    }

    /// Adds the states of the hosts that the latest record changed.
    fn add_states(&mut self) {
        for changed in self.run.changed().to_vec() {
            self.add(match changed {
                ChangedHost::Node(node) => self.run.node_state(node).to_string(),
                ChangedHost::Client(client) => self.run.client_state(client).to_string(),
            });
        }
    }

    /// Every sentence, once the run has ended.
    fn finish(mut self, report: &RunReport, clients: u32) -> BTreeSet<String> {
        for line in self.condensed.finish(&self.run) {
            self.sentences.insert(line.words);
        }
        let state = self.run.report(SEED, (0..clients).map(ClientId));
        strings(&json(&state), &mut self.sentences);
        strings(&json(report), &mut self.sentences);
        diagram(self.recorder.finish(report, None), &mut self.sentences);
        self.sentences
    }
}

impl Sink for SentenceCollector {
    fn wants(&self) -> TraceLevel {
        TraceLevel::Sendings
    }

    fn record(&mut self, record: &Record) {
        self.recorder.record(record);
        self.run.observe(record);
        for line in self.condensed.render(&self.run, record, &self.filter) {
            self.add(line.words);
        }
        if self.is_sampled(&record.event) {
            let line = render_line(&self.run, record);
            self.add(line.words);
            self.add(line.who);
            self.add_states();
        }
    }

    fn sent(&mut self, sending: &OutgoingMessage) {
        self.recorder.sent(sending);
    }
}

fn json(printed: &impl serde::Serialize) -> Value {
    serde_json::to_value(printed).expect("what is printed is JSON")
}

/// Adds every string in `value`, but not the names of fields.
fn strings(value: &Value, into: &mut BTreeSet<String>) {
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
        Value::String(text) => {
            into.insert(text.clone());
        }
        Value::Array(values) => values.iter().for_each(|value| strings(value, into)),
        Value::Object(fields) => fields.values().for_each(|value| strings(value, into)),
    }
}

fn diagram(diagram: SequenceDiagram, into: &mut BTreeSet<String>) {
    into.insert(diagram.title);
    into.extend(diagram.columns.into_iter().map(|column| column.name));
    for arrow in diagram.arrows {
        into.extend([arrow.label, arrow.detail]);
    }
    for row in diagram.rows {
        match row.what {
            DiagramRowContent::Arrow(_)
            | DiagramRowContent::Departs(_)
            | DiagramRowContent::Arrives(_) => {}
            DiagramRowContent::Note(note) => into.extend([note.label, note.detail]),
            DiagramRowContent::Fold(fold) => {
                into.insert(fold.label);
            }
        }
    }
}

/// Returns one line for each flawed sentence of a run.
fn flaws(plan: &Arc<Plan>, version: &'static Behaviour) -> Vec<String> {
    let mut said = SentenceCollector::new(plan, version);
    let report = ScenarioRunner::new(plan.clone(), version).run(SEED, &mut said);
    let sentences = said.finish(&report, plan.clients());
    assert!(sentences.len() > 20, "only {} sentences", sentences.len());
    let flawed = sentences.iter().filter_map(|sentence| {
        let flaw = flaw(sentence)?;
        let (scenario, version) = (&plan.name, version.name);
        Some(format!(
            "{scenario} under {version}, seed {SEED}: {flaw} in {sentence:?}"
        ))
    });
    flawed.collect()
}

/// Every scenario.
fn plans() -> Vec<Arc<Plan>> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../scenarios");
    let mut files: Vec<PathBuf> = fs::read_dir(folder)
        .expect("scenarios/ can be read")
        .map(|entry| entry.expect("scenarios/ can be read").path())
        .filter(|path| path.extension().is_some_and(|ext| ext == "json"))
        .filter(|path| path.file_stem().is_some_and(|stem| stem != "regressions"))
        .collect();
    files.sort();
    assert!(files.len() > 40, "only {} scenarios", files.len());
    let plan = |path: &PathBuf| Arc::new(load(path).unwrap_or_else(|error| panic!("{error}")));
    files.iter().map(plan).collect()
}

#[test]
#[ignore = "large: words every event of eight scenarios, under several versions"]
fn every_sentence_about_a_sample_of_scenarios_is_whole() {
    assert_sentences_are_whole(25);
}

#[test]
#[ignore = "slow: describes every event of several hundred runs"]
fn every_sentence_about_every_scenario_is_whole() {
    assert_sentences_are_whole(1);
}

/// Checks one in `step` of the scenarios.
fn assert_sentences_are_whole(step: usize) {
    let plans = plans();
    let epochs = Behaviour::named(EPOCHS).expect("a behaviour");
    let mut work: Vec<(&Arc<Plan>, &'static Behaviour)> = Vec::new();
    for (number, plan) in plans.iter().enumerate().step_by(step) {
        let expected = plan.expect.iter().flat_map(|expect| &expect.versions);
        let mut versions: Vec<_> = expected.copied().collect();
        versions.sort_by_key(|version| version.name);
        versions.dedup_by_key(|version| version.name);
        let turns = versions.into_iter().enumerate();
        let chosen = turns.filter(|(index, _)| (index + number).is_multiple_of(TURNS));
        let chosen = chosen.map(|(_, version)| version).chain([epochs]);
        work.extend(chosen.map(|version| (plan, version)));
    }
    let next = AtomicUsize::new(0);
    let found = Mutex::new(BTreeSet::new());
    let threads = thread::available_parallelism().map_or(2, usize::from);
    thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some((plan, version)) = work.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let flaws = flaws(plan, version);
                    found.lock().expect("no thread has panicked").extend(flaws);
                }
            });
        }
    });
    let found = found.into_inner().expect("no thread has panicked");
    let shown: Vec<&String> = found.iter().take(20).collect();
    assert!(found.is_empty(), "{} flaws: {shown:#?}", found.len());
}

/// The detector finds each kind of flaw and accepts well-formed sentences.
#[test]
fn a_flaw_is_seen() {
    for (sentence, expected) in [
        ("its epoch                      7 is older", "two spaces"),
        ("promotes itself ", "at its edge"),
        ("a replica of , link up", "punctuation"),
        ("redirected by {node}", "a brace"),
        ("reads fault}", "a brace"),
        ("stopped ()", "nothing in them"),
        ("FAILOVER to new (redirect 3", "does not close"),
        ("FAILOVER to new redirect 3)", "closes nothing"),
        ("gets (an array [1, 2)]", "closes nothing"),
        ("\"a failover is in progress in the stream", "does not end"),
    ] {
        let flaw = flaw(sentence).unwrap_or_else(|| panic!("nothing is seen in {sentence:?}"));
        assert!(flaw.contains(expected), "{sentence:?}: {flaw}");
    }
    for whole in [
        "GET #131: redirected by old to new (redirect 12, bounce 11)",
        "sends \"-REDIRECT new:6379\" (to [a, b])",
        "-UNBLOCKED force unblock (from…",
    ] {
        assert_eq!(flaw(whole), None, "{whole:?}");
    }
}
