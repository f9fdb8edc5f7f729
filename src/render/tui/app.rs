//! What is looked at, and what each key does to it. Knows no terminal.

use rebound_engine::{Duration, Time};
use rebound_sim::client::ClientId;

use super::breakpoints::{Breakpoint, Breakpoints};
use super::course::{LEGEND, Stretch};
use super::cursor::{Cursor, Place, Way};
use super::findings::Found;
use super::keys::{Edit, KEYS, Order, Zoom};
use super::prompt::{Prompt, Question, Typed};
use super::recording::{Recording, Told};
use crate::render::text::format::{count, grouped};

/// Everything that is shown.
pub struct App<'a> {
    recording: &'a Recording<'a>,
    cursor: Cursor,
    followed: Option<ClientId>,
    story: Vec<Told>,
    telling: Telling,
    breakpoints: Breakpoints,
    prompt: Option<Prompt>,
    notice: Option<Notice>,
    needle: String,
    first_node: usize,
    /// The finding that was gone to last.
    found: Option<usize>,
    /// How often the run's course is halved.
    closer: u32,
    front: Option<Front>,
}

/// What stands in front of the panes.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Front {
    /// What keys do, from this line on.
    Help(usize),
    /// The list of findings, and the number of the chosen one.
    Findings(usize),
}

/// Which records are listed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Telling {
    /// Every one.
    Everything,
    /// Those that are worth telling.
    Story,
}

/// Something that is said at the foot of the screen until the next key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// What.
    pub words: String,
    /// Whether something could not be done.
    pub bad: bool,
}

/// Whether to go on.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// With the next key.
    GoOn,
    /// No.
    Quit,
}

impl<'a> App<'a> {
    /// At the beginning of the recording, following `client`.
    pub fn new(recording: &'a Recording<'a>, client: Option<ClientId>) -> App<'a> {
        let mut app = App {
            recording,
            cursor: Cursor::new(recording.records().len()),
            followed: client,
            story: recording.story(client),
            telling: Telling::Everything,
            breakpoints: Breakpoints::default(),
            prompt: None,
            notice: None,
            needle: String::new(),
            first_node: 0,
            found: None,
            closer: 0,
            front: None,
        };
        if recording.dropped() > 0 {
            app.complain(format!(
                "only the first {} are kept, the next {} are not: --from and --until choose others",
                count(recording.records().len() as u64, "record"),
                grouped(recording.dropped())
            ));
        }
        app
    }

    /// Where a page about the run opens, too: at the most important finding, or else where the operator
    /// first acts. Follows `client`, or whom that finding is about.
    pub fn opened(recording: &'a Recording<'a>, client: Option<ClientId>) -> App<'a> {
        let worst = recording.worst(client);
        let first = (recording.clients() > 0).then_some(ClientId(0));
        let found = worst.and_then(|worst| recording.client_of(worst));
        let mut app = App::new(recording, client.or(found).or(first));
        match worst {
            Some(worst) => app.go_to(worst),
            None => app.cursor.go(recording.first_act().unwrap_or_default()),
        }
        app
    }

    /// The run.
    pub fn recording(&self) -> &'a Recording<'a> {
        self.recording
    }

    /// Where one is.
    pub fn place(&self) -> Place {
        self.cursor.place()
    }

    /// The client that is followed: none if there are no clients.
    pub fn followed(&self) -> Option<ClientId> {
        self.followed
    }

    /// What is worth telling of the run.
    pub fn story(&self) -> &[Told] {
        &self.story
    }

    /// Which records are listed.
    pub fn telling(&self) -> Telling {
        self.telling
    }

    /// The breakpoints.
    pub fn breakpoints(&self) -> &[Breakpoint] {
        self.breakpoints.all()
    }

    /// What is being typed.
    pub fn prompt(&self) -> Option<&Prompt> {
        self.prompt.as_ref()
    }

    /// What is said.
    pub fn notice(&self) -> Option<&Notice> {
        self.notice.as_ref()
    }

    /// The first node that is shown.
    pub fn first_node(&self) -> usize {
        self.first_node
    }

    /// What stands in front of the panes.
    pub fn front(&self) -> Option<Front> {
        self.front
    }

    /// The number of the finding that shows here: of several, the one that was gone to.
    pub fn found(&self) -> Option<usize> {
        let findings = self.recording.findings();
        let here = |number: &usize| findings[*number].place == Some(self.place());
        let found = self.found.filter(here);
        found.or_else(|| (0..findings.len()).find(here))
    }

    /// When the latest record has happened.
    pub fn now(&self) -> Time {
        let record = self.recording.record_at(self.place());
        record.map_or(self.recording.start(), |record| record.at)
    }

    /// What is shown of the run's course.
    pub fn stretch(&self) -> Stretch {
        self.recording.stretch().around(self.now(), self.closer)
    }

    /// Does what a key asks for while nothing is being typed.
    pub fn order(&mut self, order: Order) -> Next {
        self.notice = None;
        if let Some(front) = self.front {
            self.front = self.in_front(front, order);
            return Next::GoOn;
        }
        match order {
            Order::Step(way, by) => match self.telling {
                Telling::Everything => self.cursor.step(way, by),
                Telling::Story => self.step_story(way, by),
            },
            Order::Edge(way) => self.cursor.step(way, usize::MAX),
            Order::Finding(_) | Order::Choose if self.recording.findings().is_empty() => {
                self.complain("nothing was found");
            }
            Order::Finding(way) => self.go_finding(way),
            Order::Choose => self.front = Some(Front::Findings(self.near_finding())),
            Order::Bounce(way) => {
                match Breakpoint::Bounce.next(self.recording, self.place(), way) {
                    Some(place) => self.cursor.go(place),
                    None => self.complain(format!("no bounce {}", beyond(way))),
                }
            }
            Order::Zoom(zoom) => self.zoom(zoom),
            Order::Continue(way) => self.go_on(way),
            Order::Match(way) => self.find(way),
            Order::Ask(question) => self.ask(question),
            Order::Telling => {
                self.telling = match self.telling {
                    Telling::Everything => Telling::Story,
                    Telling::Story => Telling::Everything,
                }
            }
            Order::NextFlagged => self.follow_flagged(),
            Order::Scroll(Way::Forward) => {
                let last = self.recording.names().nodes().saturating_sub(1);
                self.first_node = (self.first_node + 1).min(last);
            }
            Order::Scroll(Way::Back) => self.first_node = self.first_node.saturating_sub(1),
            Order::Help => self.front = Some(Front::Help(0)),
            Order::Quit => return Next::Quit,
        }
        Next::GoOn
    }

    /// Takes away what stands before the panes: for a key without a meaning.
    pub fn dismiss(&mut self) {
        self.notice = None;
        self.front = None;
    }

    /// Does what a key asks for while something stands in front of the panes; returns what does then.
    fn in_front(&mut self, front: Front, order: Order) -> Option<Front> {
        let (at, last) = match front {
            Front::Help(down) => (down, KEYS.len() + LEGEND.len()),
            Front::Findings(chosen) => (chosen, self.recording.findings().len()),
        };
        let last = last.saturating_sub(1);
        let to = match order {
            Order::Step(Way::Forward, by) => at.saturating_add(by).min(last),
            Order::Step(Way::Back, by) => at.saturating_sub(by),
            Order::Edge(Way::Forward) => last,
            Order::Edge(Way::Back) => 0,
            Order::Choose => {
                if let Front::Findings(chosen) = front {
                    self.go_to(chosen);
                }
                return None;
            }
            Order::Quit
            | Order::Finding(_)
            | Order::Bounce(_)
            | Order::Zoom(_)
            | Order::Continue(_)
            | Order::Match(_)
            | Order::Ask(_)
            | Order::Telling
            | Order::NextFlagged
            | Order::Scroll(_)
            | Order::Help => return None,
        };
        Some(match front {
            Front::Help(_) => Front::Help(to),
            Front::Findings(_) => Front::Findings(to),
        })
    }

    /// Goes on typing, if something is being typed.
    pub fn edit(&mut self, edit: Edit) {
        let Some(prompt) = &mut self.prompt else {
            return;
        };
        self.notice = None;
        match prompt.edit(edit) {
            Typed::More => {}
            Typed::Dropped => self.prompt = None,
            Typed::Done => {
                let (question, answer) = (prompt.question(), prompt.answer().trim().to_owned());
                match self.answer(question, &answer) {
                    Ok(()) => self.prompt = None,
                    // It stays, to be put right.
                    Err(problem) => self.complain(problem),
                }
            }
        }
    }

    fn say(&mut self, words: impl Into<String>) {
        self.notice = Some(Notice {
            words: words.into(),
            bad: false,
        });
    }

    fn complain(&mut self, words: impl Into<String>) {
        self.notice = Some(Notice {
            words: words.into(),
            bad: true,
        });
    }

    fn ask(&mut self, question: Question) {
        match question {
            Question::Delete if self.breakpoints().is_empty() => {
                self.complain("no breakpoint is set: a adds one");
            }
            Question::Delete
            | Question::Breakpoint
            | Question::Time
            | Question::Client
            | Question::Words => self.prompt = Some(Prompt::new(question)),
        }
    }

    fn answer(&mut self, question: Question, answer: &str) -> Result<(), String> {
        let names = self.recording.names();
        match question {
            Question::Breakpoint => {
                let breakpoint = Breakpoint::parse(answer, names)?;
                let words = breakpoint.words(names);
                if self.breakpoints.add(breakpoint) {
                    self.say(format!("breakpoint {words}: c goes there, C goes back"));
                } else {
                    self.say(format!("there is a breakpoint {words} already"));
                }
            }
            Question::Delete => {
                self.breakpoints.delete(answer)?;
                let left = count(self.breakpoints().len() as u64, "breakpoint");
                self.say(format!("deleted; {left} left"));
            }
            Question::Time => {
                let span = Duration::parse(answer)?;
                self.cursor
                    .go(self.recording.at_time(Time(span.as_nanos())));
            }
            Question::Client => self.follow(names.client_named(answer)?),
            Question::Words => {
                // Nothing new is typed: once more the old.
                if !answer.is_empty() {
                    self.needle = answer.to_lowercase();
                }
                self.find(Way::Forward);
            }
        }
        Ok(())
    }

    /// Goes this many lines of the story further, or to its last.
    fn step_story(&mut self, way: Way, by: usize) {
        let start = self.place();
        for _ in 0..by {
            let now = self.place();
            let next = match way {
                Way::Forward => self.story.partition_point(|told| told.place <= now),
                Way::Back => {
                    let before = self.story.partition_point(|told| told.place < now);
                    before.wrapping_sub(1)
                }
            };
            match self.story.get(next) {
                Some(told) => self.cursor.go(told.place),
                None => break,
            }
        }
        if self.place() == start {
            self.complain(format!("the story has nothing {}", beyond(way)));
        }
    }

    fn go_finding(&mut self, way: Way) {
        let findings = self.recording.findings();
        let (now, here) = (Some(self.place()), self.found());
        let is_beyond = |number: &usize| {
            let place = findings[*number].place;
            place.is_some()
                && match (way, here) {
                    (Way::Forward, Some(here)) => *number > here,
                    (Way::Forward, None) => place > now,
                    (Way::Back, Some(here)) => *number < here,
                    (Way::Back, None) => place < now,
                }
        };
        let mut numbers = 0..findings.len();
        let next = match way {
            Way::Forward => numbers.find(is_beyond),
            Way::Back => numbers.rfind(is_beyond),
        };
        match next {
            Some(number) => self.go_to(number),
            None => self.complain(format!("no finding {}", beyond(way))),
        }
    }

    /// Goes to the finding of this number, and follows whom it is about.
    fn go_to(&mut self, number: usize) {
        match self.recording.findings()[number].place {
            Some(place) => self.cursor.go(place),
            None => {
                self.complain("this finding is outside the loaded part of the run");
                return;
            }
        }
        self.found = Some(number);
        if let Some(client) = self.recording.client_of(number) {
            self.follow(client);
        }
    }

    /// The finding that shows here, or else the next one, or the last.
    pub fn near_finding(&self) -> usize {
        let findings = self.recording.findings();
        let ahead = || {
            let ahead = |found: &Found| found.place.is_some_and(|place| place > self.place());
            findings.iter().position(ahead)
        };
        let near = self.found().or_else(ahead);
        near.unwrap_or(findings.len().saturating_sub(1))
    }

    fn zoom(&mut self, zoom: Zoom) {
        let closer = match zoom {
            Zoom::Closer => self.closer + 1,
            Zoom::Wider => self.closer.saturating_sub(1),
            Zoom::Whole => 0,
        };
        if self.recording.stretch().has(closer) {
            self.closer = closer;
        }
        let [from, until] = self.stretch().bounds();
        self.say(format!("the top line shows {from} to {until}"));
    }

    fn go_on(&mut self, way: Way) {
        if self.breakpoints().is_empty() {
            self.complain("no breakpoint is set: a adds one");
            return;
        }
        match self.breakpoints.next(self.recording, self.place(), way) {
            None => self.complain(format!("no breakpoint is hit {}", beyond(way))),
            Some((place, breakpoint)) => {
                self.cursor.go(place);
                let words = breakpoint.words(self.recording.names());
                self.say(format!("breakpoint {words}"));
                if let Breakpoint::Client(client) = breakpoint {
                    self.follow(client);
                }
            }
        }
    }

    fn find(&mut self, way: Way) {
        if self.needle.is_empty() {
            self.complain("nothing to search for yet: / starts a search");
            return;
        }
        match self.recording.search(self.place(), way, &self.needle) {
            Some(place) => self.cursor.go(place),
            None => self.complain(format!("no \"{}\" {}", self.needle, beyond(way))),
        }
    }

    fn follow(&mut self, client: ClientId) {
        if Some(client) != self.followed {
            self.followed = Some(client);
            self.story = self.recording.story(self.followed);
        }
    }

    fn follow_flagged(&mut self) {
        let findings = self.recording.report().findings.iter();
        let mut flagged: Vec<ClientId> = findings.filter_map(|it| it.client_id()).collect();
        flagged.sort_unstable();
        let next = flagged.iter().find(|client| Some(**client) > self.followed);
        match next.or(flagged.first()) {
            Some(client) => self.follow(*client),
            None => self.complain("no client has a finding"),
        }
    }
}

fn beyond(way: Way) -> &'static str {
    match way {
        Way::Forward => "from here to the end",
        Way::Back => "between the beginning and here",
    }
}
