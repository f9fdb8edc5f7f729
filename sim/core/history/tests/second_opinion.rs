//! Differential tests on random histories against `porcupine-rs`, which searches depth-first and
//! caches whole prefixes. `PROPTEST_CASES=100000` tries that many for each kind of object.

use porcupine_rs::{CheckResult, Model, Operation, check_operations_timeout};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use rebound_history::{History, HistoryParseOptions, LinearizabilityResult};

/// A key's value: empty if absent, one element for a number, one per letter for a string.
type Held = Vec<u8>;

/// The effect of an operation on a key.
#[derive(Clone, Debug, PartialEq)]
enum KeyOp {
    /// Returns this value, or `None` if the result is unknown.
    Read(Option<Held>),
    Write(u8),
    Swap(u8, u8),
    Append(u8),
}

/// An operation's effects, and whether its outcome is known.
#[derive(Clone, Debug)]
struct TestCall {
    does: Vec<(usize, KeyOp)>,
    known: bool,
}

/// Returns the values after a call, or `None` if it is impossible.
fn after(held: &[Held; 2], does: &[(usize, KeyOp)]) -> Option<[Held; 2]> {
    let mut held = held.clone();
    for (key, does) in does {
        let held = &mut held[*key];
        match does {
            KeyOp::Read(told) if told.as_ref().is_some_and(|told| told != held) => return None,
            KeyOp::Read(_) => {}
            KeyOp::Write(value) => *held = vec![*value],
            KeyOp::Swap(from, _) if *held != [*from] => return None,
            KeyOp::Swap(_, to) => *held = vec![*to],
            KeyOp::Append(value) => held.push(*value),
        }
    }
    Some(held)
}

#[derive(Clone, Debug)]
struct Keys;

impl Model for Keys {
    type State = [Held; 2];
    type Op = TestCall;
    type Metadata = ();

    fn init() -> [Held; 2] {
        Default::default()
    }

    fn step(held: &[Held; 2], call: &TestCall) -> (bool, [Held; 2]) {
        match after(held, &call.does) {
            Some(after) => (true, after),
            // It never took effect.
            None => (!call.known, held.clone()),
        }
    }
}

/// The kind of object.
#[derive(Copy, Clone, Debug, PartialEq)]
enum ObjectUnderTest {
    CasRegister,
    /// A register whose written values are all different.
    Register,
    Texts,
    Registers,
}

/// A random step: the process, its next action, the key and values, and the outcome.
type Choice = (usize, u8, usize, u8, u8, u8);

fn choices() -> impl Strategy<Value = Vec<Choice>> {
    let choice = (0..4_usize, 0..8_u8, 0..2_usize, 0..3_u8, 0..3_u8, 0..40_u8);
    prop::collection::vec(choice, 1..50)
}

/// An operation in progress.
struct OpenCall {
    began: usize,
    call: Vec<(usize, KeyOp)>,
    /// Once it has been attempted, true if it took effect.
    worked: Option<bool>,
}

/// A builder of a history, both as text and for Porcupine.
struct HistoryRecorder {
    of: ObjectUnderTest,
    text: String,
    calls: Vec<Operation<Keys>>,
    held: [Held; 2],
    moments: usize,
}

impl HistoryRecorder {
    fn chosen(&self, (_, what, key, one, other, _): Choice) -> Vec<(usize, KeyOp)> {
        let read = KeyOp::Read(None);
        let does = match (self.of, what) {
            (_, 0..3) => read,
            (ObjectUnderTest::CasRegister, 3..6) => KeyOp::Swap(one, other),
            (ObjectUnderTest::Texts, 3..7) => KeyOp::Append(one),
            (ObjectUnderTest::Register, _) => KeyOp::Write(self.moments as u8 + 10),
            (ObjectUnderTest::Registers, 3..5) => {
                return vec![(key, read), (1 - key, KeyOp::Write(one))];
            }
            (ObjectUnderTest::Registers, 5) => {
                return vec![(0, KeyOp::Write(one)), (1, KeyOp::Write(other))];
            }
            (
                ObjectUnderTest::CasRegister | ObjectUnderTest::Texts | ObjectUnderTest::Registers,
                _,
            ) => KeyOp::Write(one),
        };
        let single = matches!(
            self.of,
            ObjectUnderTest::CasRegister | ObjectUnderTest::Register
        );
        vec![(if single { 0 } else { key }, does)]
    }

    fn value(&self, held: &[u8]) -> String {
        match (self.of, held) {
            (ObjectUnderTest::Texts, _) => {
                let letters = held.iter().map(|value| char::from(b'a' + value));
                format!("\"{}\"", letters.collect::<String>())
            }
            (_, []) => "nil".to_owned(),
            (_, held) => held[0].to_string(),
        }
    }

    fn step(&self, does: &KeyOp) -> (&'static str, String) {
        match does {
            KeyOp::Read(None) => ("r", "nil".to_owned()),
            KeyOp::Read(Some(told)) => ("r", self.value(told)),
            KeyOp::Write(value) => ("w", self.value(&[*value])),
            KeyOp::Append(value) => ("a", self.value(&[*value])),
            KeyOp::Swap(from, to) => ("c", format!("[{from} {to}]")),
        }
    }

    fn write(&mut self, process: usize, stage: &str, call: &[(usize, KeyOp)]) {
        self.moments += 1;
        let (key, (name, value)) = (call[0].0, self.step(&call[0].1));
        let what = match (self.of, name) {
            (ObjectUnderTest::Registers, _) => {
                let steps = call.iter().map(|(key, does)| {
                    let (name, value) = self.step(does);
                    format!("[:{name} {key} {value}]")
                });
                let steps = steps.collect::<Vec<_>>().join(" ");
                format!(":f :txn, :value [{steps}]")
            }
            (ObjectUnderTest::Texts, "r") => format!(":f :get, :key {key}, :value {value}"),
            (ObjectUnderTest::Texts, "w") => format!(":f :put, :key {key}, :value {value}"),
            (ObjectUnderTest::Texts, _) => format!(":f :append, :key {key}, :value {value}"),
            (_, "r") => format!(":f :read, :value {value}"),
            (_, "w") => format!(":f :write, :value {value}"),
            (_, _) => format!(":f :cas, :value {value}"),
        };
        let line = format!("{{:process {process}, :type :{stage}, {what}}}\n");
        self.text.push_str(&line);
    }

    /// Executes an operation. The recorded result may be wrong on purpose.
    fn carry_out(&mut self, open: &mut OpenCall, (_, _, _, lie, _, luck): Choice) {
        let mut call = open.call.clone();
        for (key, does) in &mut call {
            if let KeyOp::Read(told) = does {
                let truth = self.held[*key].clone();
                *told = Some(if luck < 6 { vec![lie] } else { truth });
            }
        }
        let truth = after(&self.held, &open.call);
        open.worked = Some(truth.is_some() || luck < 6);
        self.held = truth.unwrap_or_else(|| self.held.clone());
        open.call = call;
    }

    fn end(&mut self, process: usize, open: &OpenCall, known: bool) {
        let worked = open.worked.unwrap_or(true);
        let stage = match known {
            true if !worked => "fail",
            true => "ok",
            false => "info",
        };
        self.write(process, stage, &open.call);
        if stage != "fail" {
            self.keep(open, known);
        }
    }

    fn keep(&mut self, open: &OpenCall, known: bool) {
        let mut does = open.call.clone();
        for (_, does) in &mut does {
            if let (KeyOp::Read(told), false) = (does, known) {
                *told = None;
            }
        }
        self.calls.push(Operation {
            client_id: None,
            call_time: open.began as i64,
            return_time: if known { self.moments as i64 } else { i64::MAX },
            op: TestCall { does, known },
            metadata: None,
        });
    }
}

/// Builds the history for a list of choices.
fn recorded(of: ObjectUnderTest, choices: &[Choice]) -> HistoryRecorder {
    let mut recorder = HistoryRecorder {
        of,
        text: String::new(),
        calls: Vec::new(),
        held: Default::default(),
        moments: 0,
    };
    let mut processes: Vec<(usize, Option<OpenCall>)> =
        (0..4).map(|number| (number, None)).collect();
    for choice in choices {
        let (number, open) = &mut processes[choice.0];
        let lost = choice.5 > 36;
        match open.take() {
            None => {
                let call = recorder.chosen(*choice);
                recorder.write(*number, "invoke", &call);
                let began = recorder.moments;
                let worked = None;
                *open = Some(OpenCall {
                    began,
                    call,
                    worked,
                });
            }
            Some(begun) if lost => {
                recorder.end(*number, &begun, false);
                *number += 4;
            }
            Some(mut begun) if begun.worked.is_none() => {
                recorder.carry_out(&mut begun, *choice);
                *open = Some(begun);
            }
            Some(begun) => recorder.end(*number, &begun, true),
        }
    }
    for (_, open) in processes {
        if let Some(open) = open {
            recorder.keep(&open, false);
        }
    }
    recorder
}

#[test]
fn histories_of_both_kinds_are_tried() {
    for of in [
        ObjectUnderTest::CasRegister,
        ObjectUnderTest::Register,
        ObjectUnderTest::Texts,
        ObjectUnderTest::Registers,
    ] {
        let mut runner = TestRunner::deterministic();
        let fine = (0..200).filter(|_| {
            let tree = choices().new_tree(&mut runner).expect("choices");
            let text = recorded(of, &tree.current()).text;
            let history = History::read(&text, &HistoryParseOptions::default()).expect("a history");
            history.judge() == LinearizabilityResult::Linearizable
        });
        let fine = fine.count();
        assert!((40..=180).contains(&fine), "{of:?}: {fine} of 200");
    }
}

/// Asserts that both checkers agree.
fn agree(of: ObjectUnderTest, choices: &[Choice]) -> Result<(), TestCaseError> {
    let recorder = recorded(of, choices);
    let history =
        History::read(&recorder.text, &HistoryParseOptions::default()).expect("a history");
    let ours = match history.judge() {
        LinearizabilityResult::Linearizable => CheckResult::Ok,
        LinearizabilityResult::NotLinearizable(_) => CheckResult::Illegal,
        LinearizabilityResult::Undecided(why) => return Err(TestCaseError::fail(why)),
    };
    let limit = std::time::Duration::from_secs(20);
    let theirs = check_operations_timeout(&recorder.calls, limit);
    // A timeout says how busy the machine is, not whether the checkers agree.
    prop_assume!(theirs != CheckResult::Unknown);
    prop_assert_eq!(ours, theirs, "{}", recorder.text);
    Ok(())
}

proptest! {
    #[test]
    fn on_a_register_with_compare_and_set(choices in choices()) {
        agree(ObjectUnderTest::CasRegister, &choices)?;
    }

    #[test]
    fn on_a_register_whose_values_differ(choices in choices()) {
        agree(ObjectUnderTest::Register, &choices)?;
    }

    // Porcupine's search is exponential in the number of concurrent appends.
    #[test]
    fn on_short_texts(choices in choices()) {
        agree(ObjectUnderTest::Texts, &choices[..choices.len().min(24)])?;
    }

    #[test]
    #[ignore = "slow: Porcupine takes seconds on some histories"]
    fn on_texts(choices in choices()) {
        agree(ObjectUnderTest::Texts, &choices)?;
    }

    #[test]
    fn on_registers_that_are_written_together(choices in choices()) {
        agree(ObjectUnderTest::Registers, &choices)?;
    }
}
