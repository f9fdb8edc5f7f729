//! The source of all randomness in a run.
//!
//! The model draws from named *streams*. Each is a separate ChaCha8 stream, keyed by the run's seed
//! and selected by a hash of its name, so an extra draw on one stream changes no other. Every draw
//! also states its purpose, so that a [`Schedule`] can supply its value by
//! [name](crate::RandomChoiceName) instead.

use std::collections::BTreeMap;

use chacha20::ChaCha8Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use xxhash_rust::xxh3::xxh3_64;

use crate::choice::{ChoiceTail, RandomChoiceName, RandomChoicePurpose, RecordedChoice, Schedule};
use crate::choice_overrides::{ChoiceOverride, ChoiceOverrideState};
use crate::distribution::Distribution;
use crate::positional::{LegacyScheduleImport, LegacyScheduleStream};
use crate::prefetch;
use crate::probability::Probability;
use crate::replay::{
    ChoiceSubjectId, ChoiceSubjectTable, DefaultChoice, RandomChoiceLog, RandomChoiceSpec,
    ReplayFallback, ScheduleReplayState,
};
use crate::survey::{ChoiceSurvey, SurveyScope, SurveyedChoice};
use crate::time::{Duration, Time};

/// A stream that has been registered with [`RandomChooser::stream`].
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct StreamId(u32);

/// The name of a stream, and the subject of the choices that are drawn from it.
#[derive(Clone, Debug)]
pub struct RandomStreamName {
    /// Its hash selects the ChaCha stream.
    name: String,
    /// The byte range of the subject in `name`.
    subject: (u32, u32),
    /// The subject, if it is not part of `name`.
    subject_name: Option<Box<str>>,
}

impl RandomStreamName {
    /// Names the stream `kind/subject/purpose`, such as `client/app/0/think`.
    pub fn new(kind: &str, subject: &str, purpose: &str) -> RandomStreamName {
        let begins = kind.len() + 1;
        RandomStreamName {
            name: [kind, subject, purpose].join("/"),
            subject: (begins as u32, (begins + subject.len()) as u32),
            subject_name: None,
        }
    }

    /// Sets the subject of the stream's choices. The values of the stream do not change.
    #[must_use]
    pub fn called(self, subject: &str) -> RandomStreamName {
        RandomStreamName {
            subject_name: Some(subject.into()),
            ..self
        }
    }

    fn subject(&self) -> &str {
        let (from, to) = self.subject;
        self.subject_name
            .as_deref()
            .unwrap_or(&self.name[from as usize..to as usize])
    }
}

/// Uses the whole name as the subject.
impl<T: Into<String>> From<T> for RandomStreamName {
    fn from(name: T) -> RandomStreamName {
        let name = name.into();
        RandomStreamName {
            subject: (0, name.len() as u32),
            name,
            subject_name: None,
        }
    }
}

/// The source of the values.
#[derive(Default)]
enum ReplayableRngMode {
    #[default]
    Seeded,
    /// The seed. Non-default values are recorded.
    Recording(RandomChoiceLog),
    /// A schedule.
    Replaying(ScheduleReplayState),
    /// A positional schedule. Non-default values are recorded.
    Importing(LegacyScheduleImport),
    /// The seed. Some choices are noted.
    Surveying(Box<ChoiceSurvey>),
}

/// The draws per batch: the four blocks that ChaCha computes in parallel.
const DRAWS: u8 = 32;

/// The precomputed draws of a stream, followed by the fields that a refill reads.
#[derive(Default)]
#[repr(C)]
struct RandomDrawBatch {
    draws: [[u8; 8]; DRAWS as usize],
    chacha_stream: u64,
    /// The number of batches that have been generated under the current key.
    refills: u64,
}

/// The random number generator of a run, with named streams, recording and replay.
#[derive(Default)]
pub struct RandomChooser {
    key: [u8; 32],
    mode: ReplayableRngMode,
    /// Indexed by stream: the position of the next draw in its batch, or [`DRAWS`] if that is
    /// exhausted. One byte each keeps this table cached in a large world.
    next_draw: Vec<u8>,
    batches: Vec<RandomDrawBatch>,
    names: Vec<RandomStreamName>,
    /// The current virtual time. It lives here so that recorded choices can be timestamped.
    pub(crate) now: Time,
    /// Indexed by stream: its interned subject, once it has been needed.
    subject_ids: Vec<Option<ChoiceSubjectId>>,
    subjects: ChoiceSubjectTable,
    overrides: Option<Box<ChoiceOverrideState>>,
}

impl RandomChooser {
    /// Registers a stream.
    ///
    /// Only the name determines its values, not the order of registration. Registering a name twice
    /// gives two streams with equal values, so callers must keep names distinct.
    pub fn stream(&mut self, name: impl Into<RandomStreamName>) -> StreamId {
        let id = u32::try_from(self.names.len()).expect("fewer than 2^32 streams");
        let name = name.into();
        self.next_draw.push(DRAWS);
        self.batches.push(RandomDrawBatch {
            chacha_stream: xxh3_64(name.name.as_bytes()),
            ..RandomDrawBatch::default()
        });
        self.names.push(name);
        StreamId(id)
    }

    /// Starts a new run with `seed`. Streams stay registered.
    pub fn reset(&mut self, seed: u64) {
        self.key_by(seed, *b"rebound stream/1");
        self.mode = ReplayableRngMode::Seeded;
        self.overrides = None;
        self.now = Time::ZERO;
    }

    /// Rekeys all streams from the seed and `number`, which changes all future draws.
    pub(crate) fn reseed(&mut self, number: u64) {
        let seed = u64::from_le_bytes(self.key[..8].try_into().expect("eight bytes"));
        self.key_by(seed, *b"rebound future/1");
        self.key[24..].copy_from_slice(&number.to_le_bytes());
    }

    fn key_by(&mut self, seed: u64, purpose: [u8; 16]) {
        self.key = [0; 32];
        self.key[..8].copy_from_slice(&seed.to_le_bytes());
        self.key[8..24].copy_from_slice(&purpose);
        self.next_draw.fill(DRAWS);
        for batch in &mut self.batches {
            batch.refills = 0;
        }
    }

    /// Records every non-default choice until the next [`reset`](Self::reset), for
    /// [`take_recording`](Self::take_recording).
    pub fn record(&mut self) {
        self.mode = ReplayableRngMode::Recording(RandomChoiceLog::default());
    }

    /// Replays `schedule` until the next [`reset`](Self::reset). `fallback` covers the choices that
    /// it omits.
    pub fn follow(&mut self, schedule: &Schedule, fallback: ReplayFallback) {
        self.mode = ReplayableRngMode::Replaying(ScheduleReplayState::new(
            schedule,
            fallback,
            &mut self.subjects,
        ));
    }

    /// Makes exceptions to the seed or the schedule until the next [`reset`](Self::reset). Call this
    /// after [`record`](Self::record) or [`follow`](Self::follow), and before the first draw.
    pub fn override_choices(&mut self, overrides: Vec<ChoiceOverride>) {
        if overrides.is_empty() {
            return;
        }

        // A plain seeded run does not name its choices.
        if matches!(self.mode, ReplayableRngMode::Seeded) {
            self.follow(&Schedule::default(), ReplayFallback::Seeded);
        }
        let state = ChoiceOverrideState::new(overrides, &mut self.subjects);
        self.overrides = Some(Box::new(state));
    }

    /// Like [`record`](Self::record), but `streams` supplies the values of each stream that it
    /// names. Every other choice takes its default. Call this before the first draw.
    pub fn import(&mut self, streams: BTreeMap<String, LegacyScheduleStream>) {
        let recording = RandomChoiceLog::default();
        self.mode = ReplayableRngMode::Importing(LegacyScheduleImport { streams, recording });
    }

    /// Returns the number of draws taken from each stream since the last [`reset`](Self::reset).
    pub fn draws_by_stream(&self) -> BTreeMap<String, usize> {
        let names = self.names.iter().enumerate();
        let draws = names.map(|(index, stream)| (stream.name.clone(), self.draws_taken(index)));
        draws.collect()
    }

    fn draws_taken(&self, index: usize) -> usize {
        let refills = self.batches[index].refills as usize;
        refills * usize::from(DRAWS) - usize::from(DRAWS - self.next_draw[index])
    }

    /// Returns the choices since [`record`](Self::record), in order. It is empty if recording was
    /// off.
    pub fn take_recording(&mut self) -> Vec<RecordedChoice> {
        match std::mem::take(&mut self.mode) {
            ReplayableRngMode::Recording(recording)
            | ReplayableRngMode::Importing(LegacyScheduleImport { recording, .. }) => {
                recording.choices(&self.subjects)
            }
            ReplayableRngMode::Seeded
            | ReplayableRngMode::Replaying(_)
            | ReplayableRngMode::Surveying(_) => Vec::new(),
        }
    }

    /// Notes the choices in `scope` until the next [`reset`](Self::reset), for
    /// [`take_survey`](Self::take_survey). The values are those of the seed and the overrides.
    pub fn survey(&mut self, scope: SurveyScope) {
        self.mode = ReplayableRngMode::Surveying(Box::new(ChoiceSurvey::new(scope)));
    }

    /// Returns the choices that the [survey](Self::survey) has kept, in order of time.
    pub fn take_survey(&mut self) -> Vec<SurveyedChoice> {
        let ReplayableRngMode::Surveying(survey) = std::mem::take(&mut self.mode) else {
            return Vec::new();
        };
        survey.finish(&self.subjects)
    }

    /// Returns the choices of the [replayed](Self::follow) schedule that the run has not used.
    pub fn unmet(&self) -> Vec<RandomChoiceName> {
        let mut unmet = match &self.mode {
            ReplayableRngMode::Replaying(replay) => replay.unmet(&self.subjects),
            ReplayableRngMode::Seeded
            | ReplayableRngMode::Recording(_)
            | ReplayableRngMode::Importing(_)
            | ReplayableRngMode::Surveying(_) => Vec::new(),
        };
        if let Some(overrides) = &self.overrides {
            unmet.extend(overrides.unmet().cloned());
            unmet.sort();
            unmet.dedup();
        }
        unmet
    }

    /// Returns `true` with the given probability. The default is `false`.
    #[inline]
    pub fn happens(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        probability: Probability,
    ) -> bool {
        self.number(stream, topic, 1, |raw| u64::from(raw < probability.raw())) == 1
    }

    /// Returns a number in `0..n`, or zero if `n` is zero. The default is zero.
    #[inline]
    pub fn below(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        n: u64,
    ) -> u64 {
        self.one_of(stream, topic, n, DefaultChoice::Always(0))
    }

    /// Like [`below`](Self::below), with another default.
    #[inline]
    pub fn one_of(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        n: u64,
        default: DefaultChoice,
    ) -> u64 {
        let spec = || RandomChoiceSpec::number(n.saturating_sub(1), default);
        self.ask(stream, topic, spec, |raw| scale_to_range(raw, n))
    }

    /// Returns a number up to `most`, which `answer` derives from a uniform `u64`. The default is
    /// zero.
    #[inline(always)]
    pub fn number(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        most: u64,
        answer: impl FnOnce(u64) -> u64,
    ) -> u64 {
        let spec = || RandomChoiceSpec::number(most, DefaultChoice::Always(0));
        self.ask(stream, topic, spec, answer)
    }

    /// Like [`number`](Self::number), for a count of events in a row, each of which has
    /// `probability`.
    #[inline(always)]
    pub fn repeats(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        (probability, most): (Probability, u64),
        answer: impl FnOnce(u64) -> u64,
    ) -> u64 {
        let spec = || {
            let mut spec = RandomChoiceSpec::number(most, DefaultChoice::Always(0));
            spec.tail = Some(ChoiceTail::Repeats(probability));
            spec
        };
        self.ask(stream, topic, spec, answer)
    }

    /// Returns two numbers from one draw, each below its `n` of at most 2³². Both default to zero.
    #[inline(always)]
    pub fn two_below(
        &mut self,
        stream: StreamId,
        topics: [&'static str; 2],
        n: [u64; 2],
    ) -> [u64; 2] {
        let raw = self.draw(stream);
        let halves = [raw >> 32, raw & u64::from(u32::MAX)];
        let mut answers = [
            scale_to_range(halves[0] << 32, n[0]),
            scale_to_range(halves[1] << 32, n[1]),
        ];
        if !matches!(self.mode, ReplayableRngMode::Seeded) {
            for ((answer, topic), n) in answers.iter_mut().zip(topics).zip(n) {
                let spec = RandomChoiceSpec::number(n.saturating_sub(1), DefaultChoice::Always(0));
                *answer = self.by_name(stream, topic.into(), spec, *answer);
            }
        }
        answers
    }

    /// Returns a duration in `shortest..=longest`. The default is `shortest`.
    #[inline]
    pub fn between(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        shortest: Duration,
        longest: Duration,
    ) -> Duration {
        let spec = || RandomChoiceSpec::duration((shortest, longest), shortest);
        let width = (longest - shortest).0.saturating_add(1);
        let answer = |raw| shortest.0 + scale_to_range(raw, width);
        Duration(self.ask(stream, topic, spec, answer))
    }

    /// Returns a time in `earliest..=latest`. The default is `earliest`.
    #[inline]
    pub fn time(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        earliest: Time,
        latest: Time,
    ) -> Time {
        let [earliest, latest] = [earliest, latest].map(|time| time.since(Time::ZERO));
        Time::ZERO + self.between(stream, topic, earliest, latest)
    }

    /// Samples `distribution`. The default is its median. A schedule may give any value up to an
    /// hour.
    #[inline(always)]
    pub fn sample(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        distribution: &Distribution,
    ) -> Duration {
        let spec = || RandomChoiceSpec::sample(distribution);
        let drawn = distribution.sample(self.draw(stream));
        Duration(self.apply_schedule(stream, topic, spec, drawn.0))
    }

    /// Every choice consumes one draw in every mode, so that replaying one choice shifts no other.
    #[inline(always)]
    fn ask(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        spec: impl FnOnce() -> RandomChoiceSpec,
        answer: impl FnOnce(u64) -> u64,
    ) -> u64 {
        let drawn = answer(self.draw(stream));
        self.apply_schedule(stream, topic, spec, drawn)
    }

    /// Returns `drawn`, unless a schedule overrides it.
    #[inline(always)]
    fn apply_schedule(
        &mut self,
        stream: StreamId,
        topic: impl Into<RandomChoicePurpose>,
        spec: impl FnOnce() -> RandomChoiceSpec,
        drawn: u64,
    ) -> u64 {
        match self.mode {
            ReplayableRngMode::Seeded => drawn,
            ReplayableRngMode::Recording(_)
            | ReplayableRngMode::Replaying(_)
            | ReplayableRngMode::Importing(_)
            | ReplayableRngMode::Surveying(_) => self.by_name(stream, topic.into(), spec(), drawn),
        }
    }

    /// Returns the next uniform `u64` of a stream.
    #[inline(always)]
    fn draw(&mut self, stream: StreamId) -> u64 {
        let index = stream.0 as usize;
        let next = self.next_draw[index];
        self.next_draw[index] = next + 1;
        let Some(ready) = self.batches[index].draws.get(usize::from(next)) else {
            return self.draw_from_new_batch(index);
        };
        // A busy stream is used again soon, and its next draw may begin another cache line.
        prefetch::beginning(ready, size_of_val(ready) + 1);
        u64::from_le_bytes(*ready)
    }

    /// Prefetches the next draw of a stream.
    #[inline]
    pub fn prefetch(&self, stream: StreamId) {
        let index = stream.0 as usize;
        let batch = &self.batches[index];
        if let Some(ready) = batch.draws.get(usize::from(self.next_draw[index])) {
            prefetch::beginning(ready, 1);
        } else {
            prefetch::whole(batch);
        }
    }

    /// Refills a batch. ChaCha can seek, so no stream needs to keep a generator.
    #[cold]
    fn draw_from_new_batch(&mut self, index: usize) -> u64 {
        let batch = &mut self.batches[index];
        let taken = batch.refills * u64::from(DRAWS);
        let mut generator = ChaCha8Rng::from_seed(self.key);
        generator.set_stream(batch.chacha_stream);
        generator.set_word_pos(u128::from(taken) * 2);
        generator.fill_bytes(batch.draws.as_flattened_mut());
        if let ReplayableRngMode::Importing(import) = &self.mode
            && let Some(LegacyScheduleStream::Draws(draws)) =
                import.streams.get(&self.names[index].name)
        {
            let draws = draws.iter().skip(taken as usize);
            for (slot, draw) in batch.draws.iter_mut().zip(draws) {
                *slot = draw.to_le_bytes();
            }
        }
        batch.refills += 1;
        self.next_draw[index] = 1;
        u64::from_le_bytes(batch.draws[0])
    }

    /// Records or replays a draw under its name, as the mode requires. Returns the value to use,
    /// which is `drawn` unless a schedule overrides it.
    #[cold]
    fn by_name(
        &mut self,
        stream: StreamId,
        topic: RandomChoicePurpose,
        spec: RandomChoiceSpec,
        drawn: u64,
    ) -> u64 {
        let index = stream.0 as usize;
        if self.subject_ids.len() <= index {
            self.subject_ids.resize(self.names.len(), None);
        }
        let subject = *self.subject_ids[index]
            .get_or_insert_with(|| self.subjects.number(self.names[index].subject()));
        let position = self.draws_taken(index) - 1;

        let overrides = self.overrides.as_mut();
        let overridden = overrides.and_then(|overrides| overrides.answer(subject, topic, spec));
        let drawn = overridden.unwrap_or(drawn);

        match &mut self.mode {
            ReplayableRngMode::Seeded => drawn,
            ReplayableRngMode::Recording(recording) => {
                recording.record((self.now, subject), topic, spec, drawn);
                drawn
            }
            ReplayableRngMode::Replaying(replay) => {
                // The replay must count every draw.
                let scheduled = replay.answer(subject, topic, spec, drawn);
                overridden.unwrap_or(scheduled)
            }
            ReplayableRngMode::Surveying(survey) => {
                survey.add((self.now, subject), topic, (spec, drawn), &self.subjects);
                drawn
            }
            // An older schedule lists values by position. Recording them gives them names.
            ReplayableRngMode::Importing(LegacyScheduleImport { streams, recording }) => {
                let stream = streams.get(&self.names[index].name);
                let answer = match stream.filter(|stream| position < stream.as_slice().len()) {
                    None => return recording.count_default(subject, topic, spec),
                    Some(LegacyScheduleStream::Draws(_)) => drawn,
                    Some(LegacyScheduleStream::Offsets(offsets)) => {
                        spec.at_offset(offsets[position])
                    }
                };
                recording.record((self.now, subject), topic, spec, answer);
                answer
            }
        }
    }
}

/// Maps a uniform `u64` to `0..n` by multiplication.
#[inline]
fn scale_to_range(raw: u64, n: u64) -> u64 {
    ((u128::from(raw) * u128::from(n)) >> 64) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::choice::ChoiceValue;
    use proptest::prelude::*;

    fn seeded(seed: u64, names: &[&str]) -> (RandomChooser, Vec<StreamId>) {
        let mut chooser = RandomChooser::default();
        let streams = names.iter().map(|name| chooser.stream(*name)).collect();
        chooser.reset(seed);
        (chooser, streams)
    }

    /// A draw as it is.
    fn raw(chooser: &mut RandomChooser, stream: StreamId) -> u64 {
        chooser.number(stream, "raw", u64::MAX, |raw| raw)
    }

    fn schedule(choices: &[(&str, ChoiceValue)]) -> Schedule {
        let choices = choices
            .iter()
            .map(|(name, answer)| (name.parse().expect("a name"), *answer));
        Schedule {
            choices: choices.collect(),
        }
    }

    /// Pinned: a change here changes every trace.
    #[test]
    fn streams_have_known_values() {
        let (mut chooser, streams) = seeded(42, &["net/a>b", "net/b>a"]);
        let first: Vec<u64> = (0..2).map(|_| raw(&mut chooser, streams[0])).collect();
        assert_eq!(first, [0xe936_20af_746f_063c, 0xf68b_2cbd_7608_8872]);
        assert_eq!(chooser.below(streams[1], "any", 1_000), 267);
    }

    #[test]
    fn batches_join_to_one_stream_of_chacha() {
        let (mut chooser, streams) = seeded(42, &["a"]);
        let mut generator = ChaCha8Rng::from_seed(chooser.key);
        generator.set_stream(xxh3_64(b"a"));
        for _ in 0..=3 * DRAWS {
            assert_eq!(raw(&mut chooser, streams[0]), generator.next_u64());
        }
    }

    proptest! {
        /// More questions on one stream, at any places, leave every other stream's answers as
        /// they were, and registration order means nothing.
        #[test]
        fn streams_are_independent(
            seed in any::<u64>(), extra in prop::collection::vec(0usize..6, 0..40)
        ) {
            let (mut plain, p) = seeded(seed, &["a", "b"]);
            let (mut busy, b) = seeded(seed, &["c", "b", "a"]);
            let mut interruptions = extra.into_iter();
            for _ in 0..40 {
                for _ in 0..interruptions.next().unwrap_or(0) {
                    raw(&mut busy, b[0]);
                }
                prop_assert_eq!(raw(&mut plain, p[0]), raw(&mut busy, b[2]));
                prop_assert_eq!(plain.below(p[1], "any", 10), busy.below(b[1], "any", 10));
            }
        }

        /// Whatever is asked, in whichever order: what was recorded answers as the seed did.
        #[test]
        fn a_recorded_run_replays_identically(seed in any::<u64>(), ppm in 0u32..1_000_000) {
            let latency = Distribution::log_normal(Duration(5), Duration(500)).expect("valid");
            let ask = |chooser: &mut RandomChooser, streams: &[StreamId]| -> Vec<u64> {
                (0..60).flat_map(|i| {
                    let stream = streams[i % streams.len()];
                    let segment = RandomChoicePurpose::from("delay").part_of(i as u64 / 20);
                    let probability = Probability::per_million(ppm);
                    let [one, other] = chooser.two_below(stream, ["one", "other"], [3, 9]);
                    [
                        u64::from(chooser.happens(stream, "loss", probability)),
                        chooser.below(stream, "who", 7),
                        chooser.one_of(stream, "whom", 7, DefaultChoice::InTurn),
                        chooser.between(stream, "wait", Duration(3), Duration(9)).0,
                        chooser.sample(stream, segment, &latency).0,
                        one,
                        other,
                    ]
                }).collect()
            };
            let (mut chooser, streams) = seeded(seed, &["a", "b", "c"]);
            chooser.record();
            let seeded_answers = ask(&mut chooser, &streams);
            let choices: Schedule = chooser.take_recording().into_iter().collect();
            let text = serde_json::to_string(&choices).expect("serializable");
            chooser.reset(seed ^ 1);
            let schedule = serde_json::from_str(&text).expect("readable");
            chooser.follow(&schedule, ReplayFallback::Calm);
            prop_assert_eq!(ask(&mut chooser, &streams), seeded_answers);
            prop_assert_eq!(chooser.unmet(), []);
        }

        #[test]
        fn raising_odds_only_adds_events(seed in any::<u64>(), low in 0u32..500_000) {
            let (mut one, s) = seeded(seed, &["loss"]);
            let (mut other, t) = seeded(seed, &["loss"]);
            for _ in 0..100 {
                let rare = one.happens(s[0], "loss", Probability::per_million(low));
                let frequent = other.happens(t[0], "loss", Probability::per_million(low * 2));
                prop_assert!(frequent || !rare);
            }
        }
    }

    #[test]
    fn an_empty_schedule_gives_the_defaults() {
        let (mut chooser, streams) = seeded(1, &["a"]);
        let a = streams[0];
        chooser.follow(&Schedule::default(), ReplayFallback::Calm);
        assert!(!chooser.happens(a, "loss", Probability::per_million(1_000_000)));
        assert_eq!(chooser.below(a, "who", 5), 0);
        assert_eq!(chooser.one_of(a, "when", 5, DefaultChoice::Always(3)), 3);
        let in_turn = [(); 4].map(|()| chooser.one_of(a, "whom", 3, DefaultChoice::InTurn));
        assert_eq!(in_turn, [0, 1, 2, 0]);
        let (low, high) = (Duration(4), Duration(9));
        assert_eq!(chooser.between(a, "wait", low, high), low);
        assert_eq!(
            chooser.sample(a, "delay", &Distribution::Uniform { low, high }),
            Duration(7)
        );
    }

    /// Choices keep their names when something else is asked as well.
    #[test]
    fn a_choice_is_named_by_purpose_not_position() {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream(RandomStreamName::new("net", "a>b", "forward"));
        let other = chooser.stream(RandomStreamName::new("net", "a>b", "forward/loss"));
        let delay = Distribution::Constant(Duration(5));
        let segment = |connection| RandomChoicePurpose::from("delay").part_of(connection);
        let losses = |connection| {
            RandomChoicePurpose::from("losses")
                .counted_with("delay")
                .part_of(connection)
        };
        let schedule = schedule(&[
            ("a>b delay 2.1", ChoiceValue::Time(Duration(70))),
            ("a>b losses 2.2", ChoiceValue::Number(3)),
            ("a>b think 1", ChoiceValue::Time(Duration(1))),
            ("a>b delay 1.1", ChoiceValue::Number(1)),
        ]);
        for more in [false, true] {
            chooser.reset(1);
            chooser.follow(&schedule, ReplayFallback::Calm);
            chooser.sample(stream, segment(77), &delay);
            if more {
                chooser.below(stream, "new", 9);
                chooser.sample(stream, segment(77), &delay);
            }
            assert_eq!(chooser.sample(stream, segment(4), &delay), Duration(70));
            assert_eq!(chooser.sample(stream, segment(4), &delay), Duration(5));
            assert_eq!(chooser.number(other, losses(4), 20, |_| 0), 3);
            let unmet: Vec<_> = chooser.unmet().iter().map(ToString::to_string).collect();
            assert_eq!(
                unmet,
                ["a>b delay 1.1", "a>b think 1"],
                "a number is no duration"
            );
        }
    }

    #[test]
    fn omitted_choices_can_fall_back_to_the_seed() {
        let (mut chooser, streams) = seeded(7, &["a"]);
        let drawn = [(); 3].map(|()| chooser.below(streams[0], "who", 1_000));
        chooser.reset(7);
        let second = schedule(&[("a who 2", ChoiceValue::Number(5_000))]);
        chooser.follow(&second, ReplayFallback::Seeded);
        let answers = [(); 3].map(|()| chooser.below(streams[0], "who", 1_000));
        assert_eq!(
            answers,
            [drawn[0], 999, drawn[2]],
            "an answer fits its question"
        );
    }

    #[test]
    fn a_positional_schedule_becomes_named_choices() {
        let (mut chooser, streams) = seeded(7, &["draws", "offsets", "absent"]);
        // More than one batch.
        let draws: Vec<u64> = (1..=40).collect();
        chooser.import(BTreeMap::from([
            (
                "draws".to_owned(),
                LegacyScheduleStream::Draws(draws.clone()),
            ),
            (
                "offsets".to_owned(),
                LegacyScheduleStream::Offsets(vec![2, 99, 1]),
            ),
        ]));
        let ask = |chooser: &mut RandomChooser| {
            let mut answers: Vec<u64> = (0..41).map(|_| raw(chooser, streams[0])).collect();
            for stream in [streams[1], streams[1], streams[2]] {
                answers.push(
                    chooser
                        .between(stream, "wait", Duration(10), Duration(20))
                        .0,
                );
            }
            answers
        };
        let expected = [draws, vec![0, 12, 20, 10]].concat();
        assert_eq!(ask(&mut chooser), expected);
        assert_eq!(chooser.draws_by_stream()["offsets"], 2);
        let named: Schedule = chooser.take_recording().into_iter().collect();
        chooser.reset(8);
        chooser.follow(&named, ReplayFallback::Calm);
        assert_eq!(ask(&mut chooser), expected);
    }

    #[test]
    fn reseeding_keeps_earlier_draws() {
        let (mut chooser, streams) = seeded(9, &["a"]);
        let old: Vec<u64> = (0..20).map(|_| raw(&mut chooser, streams[0])).collect();
        let with_future = |chooser: &mut RandomChooser, number| -> Vec<u64> {
            chooser.reset(9);
            let past: Vec<_> = (0..5).map(|_| raw(chooser, streams[0])).collect();
            chooser.reseed(number);
            past.into_iter()
                .chain((5..20).map(|_| raw(chooser, streams[0])))
                .collect()
        };
        let new = with_future(&mut chooser, 1);
        assert_eq!(new[..5], old[..5]);
        assert!(new[5..].iter().all(|draw| !old.contains(draw)));
        assert_eq!(with_future(&mut chooser, 1), new);
        assert_ne!(with_future(&mut chooser, 2)[5..], new[5..]);
    }

    #[test]
    fn the_same_seed_again_gives_the_same_answers() {
        let (mut chooser, streams) = seeded(9, &["a"]);
        let first: Vec<u64> = (0..5).map(|_| raw(&mut chooser, streams[0])).collect();
        chooser.reset(10);
        assert_ne!(first[0], raw(&mut chooser, streams[0]));
        chooser.reset(9);
        let again: Vec<u64> = (0..5).map(|_| raw(&mut chooser, streams[0])).collect();
        assert_eq!(first, again);
    }
}
