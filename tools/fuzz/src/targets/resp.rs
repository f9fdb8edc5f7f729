//! The `resp` target: parses client bytes for `rebound serve` in arbitrary chunks, executes them
//! during a failover, and checks the session.

use std::sync::{Arc, LazyLock};

use rebound_generate::Draw;
use rebound_serve::{
    ClientAction, RealClientRecording, RequestReader, ServeEndReason, SessionConfig,
    TimedClientSocketAction,
};
use rebound_sim::scenario::{Plan, parse, version_named};
use rebound_sim::trace::Record;
use rebound_sim::world::ScenarioRunner;
use rebound_view::{RunState, Story, StoryFilter};
use serde_json::json;

use super::{MB, Target};

pub(super) const TARGET: Target = Target {
    name: "resp",
    body,
    is_valid: |_| true,
    files: &[],
    generate,
    cases: 1_500,
    memory: (30 * MB, 100_000),
};

const DIALOGUES: [&str; 4] = [
    include_str!("../../../../sim/real/serve/tests/serve/dialogues/data.txt"),
    include_str!("../../../../sim/real/serve/tests/serve/dialogues/connections.txt"),
    include_str!("../../../../sim/real/serve/tests/serve/dialogues/scripts.txt"),
    "a> INFO\na> COMMAND\na> CLUSTER NODES\na> CLUSTER SHARDS\na> SENTINEL REPLICAS mymaster\na> TIME",
];

/// Returns excerpts of the recorded dialogues, both as inline commands and as RESP arrays.
fn generate() -> Vec<String> {
    let lines = DIALOGUES.iter().flat_map(|dialogue| dialogue.lines());
    let requests: Vec<&str> = lines
        .filter_map(|line| line.get(1..)?.strip_prefix("> "))
        .collect();
    let sent = |request: &&str| {
        let words = request
            .split(' ')
            .map(|word| format!("${}\r\n{word}\r\n", word.len()));
        format!(
            "*{}\r\n{}",
            words.clone().count(),
            words.collect::<String>()
        )
    };
    let pieces = requests.windows(12).step_by(2);
    pieces
        .flat_map(|piece| [piece.join("\n") + "\n", piece.iter().map(sent).collect()])
        .collect()
}

/// Scenarios with three listeners, whose events all happen within 60 ms.
static PLANS: LazyLock<[Arc<Plan>; 3]> = LazyLock::new(|| {
    let order = |node, command| json!({"command": {"node": node, "run": [command]}});
    let kinds = [
        (
            "sentinel",
            json!({"count": 1}),
            order("a", "FAILOVER TO b 6379 FORCE TIMEOUT 1"),
        ),
        (
            "names",
            json!([{"name": "dns", "leads_to": ["a", "b"]}]),
            order("a", "REPLICAOF b 6379"),
        ),
        (
            "cluster",
            json!({}),
            order("b", "CLUSTER FAILOVER TAKEOVER"),
        ),
    ];
    kinds.map(|(field, value, action)| {
        let mut nodes = vec![
            json!({"name": "a"}),
            json!({"name": "b", "replica_of": "a"}),
        ];
        nodes.extend((field == "cluster").then(|| json!({"name": "c"})));
        let may = |action| json!({"chance": "20%", "between": ["5ms", "50ms"], "do": action});
        let scenario = json!({
            "name": "fuzzed", "nodes": nodes, field: value,
            "timeline": [{"at": "30ms", "do": action}],
            "faults": {"may": [
                may(json!({"crash": {"node": "a"}})),
                may(json!({"reset": {"from": "all", "to": "nodes"}})),
                may(order("a", "CLIENT KILL TYPE normal")),
                may(order("a", "CLIENT PAUSE 10 ALL")),
            ]},
            "checks": {"stale-read": {"enabled": true}, "linearizability": {"enabled": true}},
            "phases": {"load_until": "60ms", "settle_within": "1s"},
        });
        Arc::new(parse(&scenario.to_string(), "fuzzed").expect("a scenario"))
    })
});

/// Parses a connection's bytes, fed in chunks of `piece` bytes.
fn actions(bytes: &[u8], on: u32, piece: usize) -> Vec<ClientAction> {
    let (mut reader, mut actions) = (RequestReader::default(), Vec::new());
    for piece in bytes.chunks(piece) {
        reader.feed(piece);
        while let Some(request) = reader.request().transpose() {
            match request {
                Ok(words) => actions.push(ClientAction::Send { on, words }),
                Err(error) => return [actions, vec![ClientAction::Garble { on, error }]].concat(),
            }
        }
    }
    actions
}

/// Plays a session in which four connections send the text at random paces, and some close.
pub(super) fn session(text: &str) -> RealClientRecording {
    let seed = text.bytes().map(u64::from).sum();
    let mut draw = Draw::of(seed, "resp");
    let mut steps = Vec::new();
    for (on, to) in (0..).zip([0, 0, 1, 2]) {
        let greeting = draw.entry(&[
            "",
            "CLIENT CAPA redirect\n",
            "HELLO 3 SETNAME x\n",
            "MULTI\n",
        ]);
        let mut all = vec![ClientAction::Open {
            to,
            port: on as u16,
        }];
        all.extend(actions(
            format!("{greeting}{text}EXEC\n").as_bytes(),
            on,
            usize::MAX,
        ));
        all.truncate(200);
        all.extend(draw.once_in(3).then_some(ClientAction::Close { on }));
        let mut at_ns = 0;
        for action in all {
            steps.push(TimedClientSocketAction { at_ns, action });
            at_ns += draw.entry(&[0, 100_000, 2_000_000, 12_000_000]);
        }
    }
    let at_ns = *draw.entry(&[40_000_000, 300_000_000]);
    steps.push(TimedClientSocketAction {
        at_ns,
        action: ClientAction::End(ServeEndReason::Stopped),
    });
    steps.sort_by_key(|step| step.at_ns);
    let version = version_named(draw.entry::<&str>(&["6.2", "7.2.7", "8.0.0-rc1", "8.0.1", "9.1"]));
    let plan = Arc::clone(draw.entry(&*PLANS));
    let setting = SessionConfig::new(plan, version.expect("a version"), seed, None);
    RealClientRecording::play(setting.expect("no group"), steps)
        .expect("steps in order")
        .0
}

/// Checks a session and formats its story. Returns false if the replies differ from the recorded
/// ones.
pub(super) fn replays_identically(session: RealClientRecording) -> bool {
    let (version, seed) = (session.setting.version, session.setting.seed);
    let Some((plan, _)) = session.judge("session.json") else {
        return false;
    };
    let (mut run, mut story) = (RunState::new(&plan, version), Story::default());
    let mut records: Vec<Record> = Vec::new();
    ScenarioRunner::new(plan, version).run(seed, &mut records);
    let filter = StoryFilter::all();
    for record in &records {
        run.observe(record);
        story.render(&run, record, &filter);
    }
    true
}

fn body(text: &str) {
    let whole = actions(text.as_bytes(), 0, usize::MAX);
    assert_eq!(whole, actions(text.as_bytes(), 0, 1 + text.len() / 500));
    assert!(
        replays_identically(session(text)),
        "the same steps get the same replies"
    );
}
