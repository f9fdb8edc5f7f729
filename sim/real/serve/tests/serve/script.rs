//! A builder of scripted sessions.

use std::sync::Arc;

use rebound_serve::{
    ClientAction, RealClientRecording, RequestReader, ServeEndReason, SessionConfig,
    TimedClientSocketAction, WireTrafficReport,
};
use rebound_sim::results::RunReport;
use rebound_sim::scenario::parse;
use rebound_sim::trace::NoTrace;
use rebound_sim::world::ScenarioRunner;
use serde_json::{Value, json};

/// The steps so far. Listeners have ports from 6379 up, and connections from 50000 up.
pub struct Script {
    setting: SessionConfig,
    steps: Vec<TimedClientSocketAction>,
    opened: u32,
    now_ms: u64,
}

impl Script {
    /// A primary `old` and its replica `new` under 8.0.1, and whatever `changes` says.
    pub fn of(changes: Value) -> Script {
        Script::in_group(changes, None)
    }

    pub fn in_group(changes: Value, group: Option<&str>) -> Script {
        let mut scenario = json!({
            "name": "test",
            "version": "8.0.1",
            "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        });
        for (field, value) in changes.as_object().expect("an object") {
            scenario[field] = value.clone();
        }
        let plan = parse(&scenario.to_string(), "test.json").expect("a scenario");
        let version = plan.version;
        Script {
            setting: SessionConfig::new(Arc::new(plan), version, 1, group).expect("a group"),
            steps: Vec::new(),
            opened: 0,
            now_ms: 200,
        }
    }

    pub fn at(&mut self, ms: u64) -> &mut Script {
        self.now_ms = ms;
        self
    }

    pub fn act(&mut self, action: ClientAction) -> &mut Script {
        let at_ns = self.now_ms * 1_000_000;
        self.steps.push(TimedClientSocketAction { at_ns, action });
        self
    }

    /// Connects to the listener with this index, and sends the given lines.
    pub fn open(&mut self, to: u16, greeting: &str) -> u32 {
        let (on, port) = (self.opened, 50_000 + self.opened as u16);
        self.opened += 1;
        self.act(ClientAction::Open { to, port }).say(on, greeting);
        on
    }

    /// Sends lines at once, and waits 20 ms.
    pub fn say(&mut self, on: u32, lines: &str) -> &mut Script {
        let mut reader = RequestReader::new(self.setting.version);
        reader.feed(format!("{lines}\r\n").as_bytes());
        while let Some(request) = reader.request().transpose() {
            match request {
                Ok(words) => self.act(ClientAction::Send { on, words }),
                Err(error) => return self.act(ClientAction::Garble { on, error }),
            };
        }
        self.at(self.now_ms + 20)
    }

    /// Ends the session if necessary, and returns it with the bytes that each connection received.
    pub fn play(&mut self) -> (RealClientRecording, Vec<Vec<u8>>) {
        self.at(self.now_ms + 5)
            .act(ClientAction::End(ServeEndReason::Left));
        RealClientRecording::play(self.setting.clone(), self.steps.clone()).expect("steps in order")
    }

    /// Returns the RESP lines that a connection received, without the lengths of bulk strings.
    pub fn heard(&mut self, on: u32) -> String {
        let text = String::from_utf8_lossy(&self.play().1[on as usize]).into_owned();
        let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with('$')).collect();
        lines.join(" ")
    }

    pub fn judge(&mut self) -> (RunReport, WireTrafficReport) {
        let (plan, wire) = self
            .play()
            .0
            .judge("session.json")
            .expect("the same replies");
        let run = ScenarioRunner::new(plan, self.setting.version).run(1, &mut NoTrace);
        (run, wire)
    }
}

/// An item of a timeline: the operator runs a command.
pub fn operator(at: &str, node: &str, command: &str) -> Value {
    json!({"at": at, "do": {"command": {"node": node, "run": [command]}}})
}
