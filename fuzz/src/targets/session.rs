//! The files of `rebound serve --record`: read, run again, and told.

use rebound_serve::{Session, SessionFile};
use rebound_sim::trace::Record;
use rebound_sim::world::Runner;
use rebound_view::{Filter, Run, Story};

use super::{MB, assert_explained, resp};
use crate::Target;

pub(super) const TARGET: Target = Target {
    name: "session",
    body,
    is_right: |text| serde_json::from_str::<SessionFile>(text).is_ok(),
    files: &[],
    made: || {
        ["SET k 1\nINCR k\n", "SUBSCRIBE c\n*x\r\n"]
            .map(|text| resp::session(text).json())
            .into()
    },
    cases: 500,
    memory: (100 * MB, 10_000),
};

/// Judges a session and tells its story; false if it is not what was recorded.
pub(super) fn shown(session: Session) -> bool {
    let (behaviour, seed) = (session.setting.behaviour, session.setting.seed);
    let Some((plan, _)) = session.judge("session.json") else {
        return false;
    };
    let (mut run, mut story) = (Run::new(&plan, behaviour), Story::default());
    let mut records: Vec<Record> = Vec::new();
    Runner::new(plan, behaviour).run(seed, &mut records);
    let filter = Filter::all();
    for record in &records {
        run.observe(record);
        story.tell(&run, record, &filter);
    }
    true
}

fn body(text: &str) {
    match serde_json::from_str::<SessionFile>(text).map(|file| file.session("session.json")) {
        Ok(Ok(session)) => drop(shown(session)),
        Ok(Err(why)) => assert_explained(&why),
        Err(_) => {}
    }
}
