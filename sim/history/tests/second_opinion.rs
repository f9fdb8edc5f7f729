//! Random histories, judged by Rebound and by another checker (`porcupine-rs`), which searches in
//! depth and remembers whole prefixes. `PROPTEST_CASES=100000` tries that many of each object.

use porcupine_rs::{CheckResult, Model, Operation, check_operations_timeout};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use rebound_history::{History, Judgement, ParseOptions};

/// What a key holds: no value is empty, a number is one element, a text is one for each letter.
type Held = Vec<u8>;

/// What an operation does to a key.
#[derive(Clone, Debug, PartialEq)]
enum Does {
    /// Returns this; nothing if that is not known.
    Read(Option<Held>),
    Write(u8),
    Swap(u8, u8),
    Append(u8),
}

/// What an operation does, and whether that is known to have happened.
#[derive(Clone, Debug)]
struct Call {
    does: Vec<(usize, Does)>,
    known: bool,
}

/// Carries out a call if it can be, and returns what is held then.
fn after(held: &[Held; 2], does: &[(usize, Does)]) -> Option<[Held; 2]> {
    let mut held = held.clone();
    for (key, does) in does {
        let held = &mut held[*key];
        match does {
            Does::Read(told) if told.as_ref().is_some_and(|told| told != held) => return None,
            Does::Read(_) => {}
            Does::Write(value) => *held = vec![*value],
            Does::Swap(from, _) if *held != [*from] => return None,
            Does::Swap(_, to) => *held = vec![*to],
            Does::Append(value) => held.push(*value),
        }
    }
    Some(held)
}

#[derive(Clone, Debug)]
struct Keys;

impl Model for Keys {
    type State = [Held; 2];
    type Op = Call;
    type Metadata = ();

    fn init() -> [Held; 2] {
        Default::default()
    }

    fn step(held: &[Held; 2], call: &Call) -> (bool, [Held; 2]) {
        match after(held, &call.does) {
            Some(after) => (true, after),
            // It never took effect.
            None => (!call.known, held.clone()),
        }
    }
}

/// What the history is of.
#[derive(Copy, Clone, Debug, PartialEq)]
enum Of {
    CasRegister,
    /// A register whose written values are all different.
    Register,
    Texts,
    Registers,
}

/// A choice for a process: which one, what it does next, with which key and values, and how well.
type Choice = (usize, u8, usize, u8, u8, u8);

fn choices() -> impl Strategy<Value = Vec<Choice>> {
    let choice = (0..4_usize, 0..8_u8, 0..2_usize, 0..3_u8, 0..3_u8, 0..40_u8);
    prop::collection::vec(choice, 1..50)
}

/// An operation in progress.
struct Open {
    began: usize,
    call: Vec<(usize, Does)>,
    /// Whether it has taken effect, if it has been tried.
    worked: Option<bool>,
}

/// A history in the making, as a text and for the other checker.
struct Recorder {
    of: Of,
    text: String,
    calls: Vec<Operation<Keys>>,
    held: [Held; 2],
    moments: usize,
}

impl Recorder {
    fn chosen(&self, (_, what, key, one, other, _): Choice) -> Vec<(usize, Does)> {
        let read = Does::Read(None);
        let does = match (self.of, what) {
            (_, 0..3) => read,
            (Of::CasRegister, 3..6) => Does::Swap(one, other),
            (Of::Texts, 3..7) => Does::Append(one),
            (Of::Register, _) => Does::Write(self.moments as u8 + 10),
            (Of::Registers, 3..5) => {
                return vec![(key, read), (1 - key, Does::Write(one))];
            }
            (Of::Registers, 5) => {
                return vec![(0, Does::Write(one)), (1, Does::Write(other))];
            }
            (Of::CasRegister | Of::Texts | Of::Registers, _) => Does::Write(one),
        };
        let single = matches!(self.of, Of::CasRegister | Of::Register);
        vec![(if single { 0 } else { key }, does)]
    }

    fn value(&self, held: &[u8]) -> String {
        match (self.of, held) {
            (Of::Texts, _) => {
                let letters = held.iter().map(|value| char::from(b'a' + value));
                format!("\"{}\"", letters.collect::<String>())
            }
            (_, []) => "nil".to_owned(),
            (_, held) => held[0].to_string(),
        }
    }

    fn step(&self, does: &Does) -> (&'static str, String) {
        match does {
            Does::Read(None) => ("r", "nil".to_owned()),
            Does::Read(Some(told)) => ("r", self.value(told)),
            Does::Write(value) => ("w", self.value(&[*value])),
            Does::Append(value) => ("a", self.value(&[*value])),
            Does::Swap(from, to) => ("c", format!("[{from} {to}]")),
        }
    }

    fn write(&mut self, process: usize, stage: &str, call: &[(usize, Does)]) {
        self.moments += 1;
        let (key, (name, value)) = (call[0].0, self.step(&call[0].1));
        let what = match (self.of, name) {
            (Of::Registers, _) => {
                let steps = call.iter().map(|(key, does)| {
                    let (name, value) = self.step(does);
                    format!("[:{name} {key} {value}]")
                });
                let steps = steps.collect::<Vec<_>>().join(" ");
                format!(":f :txn, :value [{steps}]")
            }
            (Of::Texts, "r") => format!(":f :get, :key {key}, :value {value}"),
            (Of::Texts, "w") => format!(":f :put, :key {key}, :value {value}"),
            (Of::Texts, _) => format!(":f :append, :key {key}, :value {value}"),
            (_, "r") => format!(":f :read, :value {value}"),
            (_, "w") => format!(":f :write, :value {value}"),
            (_, _) => format!(":f :cas, :value {value}"),
        };
        let line = format!("{{:process {process}, :type :{stage}, {what}}}\n");
        self.text.push_str(&line);
    }

    /// Carries out an operation; what it was told may be a lie.
    fn carry_out(&mut self, open: &mut Open, (_, _, _, lie, _, luck): Choice) {
        let mut call = open.call.clone();
        for (key, does) in &mut call {
            if let Does::Read(told) = does {
                let truth = self.held[*key].clone();
                *told = Some(if luck < 6 { vec![lie] } else { truth });
            }
        }
        let truth = after(&self.held, &open.call);
        open.worked = Some(truth.is_some() || luck < 6);
        self.held = truth.unwrap_or_else(|| self.held.clone());
        open.call = call;
    }

    fn end(&mut self, process: usize, open: &Open, known: bool) {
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

    fn keep(&mut self, open: &Open, known: bool) {
        let mut does = open.call.clone();
        for (_, does) in &mut does {
            if let (Does::Read(told), false) = (does, known) {
                *told = None;
            }
        }
        self.calls.push(Operation {
            client_id: None,
            call_time: open.began as i64,
            return_time: if known { self.moments as i64 } else { i64::MAX },
            op: Call { does, known },
            metadata: None,
        });
    }
}

/// The history that comes of choices.
fn recorded(of: Of, choices: &[Choice]) -> Recorder {
    let mut recorder = Recorder {
        of,
        text: String::new(),
        calls: Vec::new(),
        held: Default::default(),
        moments: 0,
    };
    let mut processes: Vec<(usize, Option<Open>)> = (0..4).map(|number| (number, None)).collect();
    for choice in choices {
        let (number, open) = &mut processes[choice.0];
        let lost = choice.5 > 36;
        match open.take() {
            None => {
                let call = recorder.chosen(*choice);
                recorder.write(*number, "invoke", &call);
                let began = recorder.moments;
                let worked = None;
                *open = Some(Open {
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
    for of in [Of::CasRegister, Of::Register, Of::Texts, Of::Registers] {
        let mut runner = TestRunner::deterministic();
        let fine = (0..200).filter(|_| {
            let tree = choices().new_tree(&mut runner).expect("choices");
            let text = recorded(of, &tree.current()).text;
            let history = History::read(&text, &ParseOptions::default()).expect("a history");
            history.judge() == Judgement::Linearizable
        });
        let fine = fine.count();
        assert!((40..=180).contains(&fine), "{of:?}: {fine} of 200");
    }
}

/// Both checkers say the same.
fn agree(of: Of, choices: &[Choice]) -> Result<(), TestCaseError> {
    let recorder = recorded(of, choices);
    let history = History::read(&recorder.text, &ParseOptions::default()).expect("a history");
    let ours = match history.judge() {
        Judgement::Linearizable => CheckResult::Ok,
        Judgement::NotLinearizable(_) => CheckResult::Illegal,
        Judgement::Undecided(why) => return Err(TestCaseError::fail(why)),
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
        agree(Of::CasRegister, &choices)?;
    }

    #[test]
    fn on_a_register_whose_values_differ(choices in choices()) {
        agree(Of::Register, &choices)?;
    }

    // Porcupine's search is exponential in the number of concurrent appends.
    #[test]
    fn on_short_texts(choices in choices()) {
        agree(Of::Texts, &choices[..choices.len().min(24)])?;
    }

    #[test]
    #[ignore = "slow: Porcupine takes seconds on some histories"]
    fn on_texts(choices in choices()) {
        agree(Of::Texts, &choices)?;
    }

    #[test]
    fn on_registers_that_are_written_together(choices in choices()) {
        agree(Of::Registers, &choices)?;
    }
}
