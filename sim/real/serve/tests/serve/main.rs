//! Sessions of given steps, without sockets or a clock. `tests/cli/real/serve` has those with both.

mod dialogues;
mod judging;
mod queues;
mod script;
mod topology;
