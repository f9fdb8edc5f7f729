//! Step-by-step replay, in the model, of a recorded run of real standalone servers.
//!
//! [`script`], [`clients`] and [`calibration`] read the recording, [`playback`] runs it on the
//! harness, and [`compare`] compares the result with the recording.

mod calibration;
mod clients;
mod command_parser;
pub(crate) mod compare;
mod milestones;
mod playback;
mod replies;
mod script;
mod time_map;
