//! The `session` target: parses the files of `rebound serve --record` and replays them.

use rebound_serve::ClientRecordingFile;

use super::{MB, Target, assert_explained, resp};

pub(super) const TARGET: Target = Target {
    name: "session",
    body,
    is_valid: |text| serde_json::from_str::<ClientRecordingFile>(text).is_ok(),
    files: &[],
    generate: || {
        ["SET k 1\nINCR k\n", "SUBSCRIBE c\n*x\r\n"]
            .map(|text| resp::session(text).json())
            .into()
    },
    cases: 500,
    memory: (100 * MB, 10_000),
};

fn body(text: &str) {
    match serde_json::from_str::<ClientRecordingFile>(text).map(|file| file.session("session.json"))
    {
        Ok(Ok(session)) => drop(resp::replays_identically(session)),
        Ok(Err(why)) => assert_explained(&why),
        Err(_) => {}
    }
}
