//! Finds the first event at which two runs of one seed differ.

use super::data::Timeline;
use super::templates::fill_template;

/// The first event that two runs of one seed do not share.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunDivergence {
    /// The time of the earlier of the two differing events, in nanoseconds.
    pub at: u64,
    /// The next event of the first run, or `None` if it has ended.
    pub one: Option<TimelineEventText>,
    /// The next event of the second run, or `None` if it has ended.
    pub other: Option<TimelineEventText>,
}

/// An event of a timeline as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineEventText {
    /// The virtual time, in nanoseconds.
    pub at: u64,
    /// The host's name.
    pub who: String,
    /// The description, to be read after the host's name.
    pub what: String,
}

impl RunDivergence {
    /// Compares the events of two timelines. Returns `None` if they are equal.
    pub fn find(one: &Timeline, other: &Timeline) -> Option<RunDivergence> {
        let mut events = one.event_summaries();
        let mut other_events = other.event_summaries();
        loop {
            let one = events.next();
            let other = other_events.next();
            if one != other {
                let times = [&one, &other].into_iter().flatten().map(|event| event.at);
                return Some(RunDivergence {
                    at: times.min()?,
                    one,
                    other,
                });
            }
            // Equal and absent means that both timelines have ended.
            one.as_ref()?;
        }
    }
}

impl Timeline {
    /// Decodes the event columns into text, in order.
    fn event_summaries(&self) -> impl Iterator<Item = TimelineEventText> {
        let events = &self.events;
        let rows = events
            .since_last
            .iter()
            .zip(&events.lane)
            .zip(&events.sentence);
        let mut numbers = events.numbers.iter();
        let mut at = 0;
        rows.map(move |((since_last, lane), sentence)| {
            at += since_last;
            let sentence = &self.texts.sentences[*sentence as usize];
            TimelineEventText {
                at,
                who: self.lanes[*lane as usize].name.clone(),
                what: fill_template(sentence, &mut numbers),
            }
        })
    }
}
