//! Draws conclusions from the facts that the [observer](crate::observer) has recorded.
//!
//! | Module | Conclusion |
//! |---|---|
//! | `unanswered` | The outcome of each attempt that got no reply |
//! | `scripts` | The outcome of each attempt that got `NOSCRIPT` |
//! | `senders`, `clients` | The connections that belong to one client |
//! | `broadcasts` | The requests that only one shard can serve, although they have no key |
//! | `resends`, `commands` | The attempts that belong to one command |
//! | `hops` | The nodes to which a command went after its redirects |
//! | `redirects` | The redirects that a client could have followed, and did not |
//! | `slot_maps` | The owners in the slot maps that a process has received |
//! | `lost_settings` | The settings that a client did not repeat after a reconnect |
//! | `rhythm` | The pace at which a client works when nothing fails |
//! | `overtaken` | The requests that a client has left behind on another connection |
//! | `outages`, `consumers`, `abandoned_shards` | The periods without service |
//! | `subjects` | The requests that an outage is about |
//! | `surviving_writes` | The writes in the final data, and lost pops |
//! | `dropped_jobs` | The popped jobs that a worker did not finish |
//! | `wake_ups` | The popped elements that only wake a worker |
//! | `duplicates` | The effects of resends |
//! | `messages` | The lost messages and the silences of subscribers |
//! | `calls` | Errors, outages and acknowledgements as a program's callers saw them |
//! | `service` | The outages from the wire and from the calls, joined |
//! | `history` | The operations for `stale-read` and `linearizability` |
//! | `coverage`, `untouched` | The counts of failures, and what the run cannot show |
//! | `wire_log` | The traffic of one process, to be quoted |
//! | `recording` | All of these, in the form that the checks and the views read |

mod abandoned_shards;
mod broadcasts;
mod calls;
mod clients;
mod commands;
mod consumers;
mod coverage;
mod dropped_jobs;
mod duplicates;
mod history;
mod hops;
mod lost_settings;
mod messages;
mod outages;
pub(crate) mod overload;
mod overtaken;
mod recording;
mod redirects;
mod resends;
mod rhythm;
mod scripts;
mod senders;
mod service;
mod slot_maps;
mod subjects;
mod surviving_writes;
mod unanswered;
mod untouched;
mod wake_ups;
mod wire_log;

pub(crate) use clients::name;
pub(crate) use commands::ClientCommands;
pub(crate) use recording::JudgedRecording;
