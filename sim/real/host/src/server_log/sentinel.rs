//! The events that a Sentinel logs (`sentinelEvent`).

use rebound_sim::sentinel::SentinelEvent;

/// A Sentinel's event, and the instance that it is about.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct SentinelLogEvent<'a> {
    /// The event.
    pub kind: SentinelEvent,
    /// `None` for an event that concerns only the Sentinel itself, such as `+tilt`.
    pub subject: Option<SentinelLogSubject<'a>>,
    /// For `+new-epoch`, the Sentinel's new `current_epoch`.
    pub new_epoch: Option<u32>,
}

/// The way in which a Sentinel's event names an instance.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SentinelLogSubject<'a> {
    /// A node or Sentinel, by its host and port.
    Address(&'a str, u16),
    /// A Sentinel, by its ID.
    Id(&'a str),
}

impl SentinelLogEvent<'_> {
    /// Parses the text of a log line. Returns `None` for any other message.
    pub fn parse(text: &str) -> Option<SentinelLogEvent<'_>> {
        let words: Vec<&str> = text.split(' ').collect();
        let kind = SentinelEvent::events().find(|event| event.name() == words[0])?;

        let address_at = |index: usize| {
            let port = words.get(index + 1)?.parse().ok()?;
            Some(SentinelLogSubject::Address(words[index], port))
        };
        let subject = if kind == SentinelEvent::VoteForLeader {
            words.get(1).copied().map(SentinelLogSubject::Id)
        } else if kind == SentinelEvent::SwitchPrimary {
            // `+switch-master name old-host old-port new-host new-port`.
            address_at(4)
        } else {
            // `event type name host port …`.
            address_at(3)
        };

        let new_epoch = if kind == SentinelEvent::NewEpoch {
            words.get(1).and_then(|epoch| epoch.parse().ok())
        } else {
            None
        };
        Some(SentinelLogEvent {
            kind,
            subject,
            new_epoch,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_of_event_has_its_subject() {
        let subject = |text| SentinelLogEvent::parse(text).unwrap().subject;
        let b = Some(SentinelLogSubject::Address("b", 2));
        assert_eq!(subject("+switch-master m a 1 b 2"), b);
        assert_eq!(subject("+sdown slave b:2 b 2 @ m a 1"), b);
        assert_eq!(
            subject("+vote-for-leader 9f 3"),
            Some(SentinelLogSubject::Id("9f"))
        );
        assert_eq!(subject("+tilt #tilt mode entered"), None);
        assert_eq!(
            SentinelLogEvent::parse("+new-epoch 3").unwrap().new_epoch,
            Some(3)
        );
    }
}
