//! The typed account of a run, from which its explanations are derived. Data flows one way:
//!
//! 1. `events` has what the run emits. Text from outside is parsed before it gets here.
//! 2. `state` replays those events into the state of the deployment at any instant.
//! 3. `diagnosis` concludes from that state why requests failed, or that the run does not show why.
//! 4. `words` turns each conclusion into a sentence, which no code reads.
//!
//! `report` joins the stages for one outage, and has the stored form of the result. Code that
//! joins or compares phases uses their `identity`.
//! `exchange` quotes the traffic around a failure.
//! `harm_change` compares the harm of a run with a stored record.
//!
//! Programs use the stable items through `rebound-sim`, `rebound-view` and `rebound-batch`.

pub mod diagnosis;
pub mod events;
pub mod exchange;
mod governing;
pub mod harm_change;
mod identity;
pub mod report;
pub mod state;
mod stored_outage;
pub mod words;
