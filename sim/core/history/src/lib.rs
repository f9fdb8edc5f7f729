//! Linearizability checking of concurrent histories. A history is linearizable if each operation
//! could have taken effect at one instant between its invocation and its completion.
//!
//! ```
//! use rebound_engine::Time;
//! use rebound_history::single::{Action, Operation, Value, is_linearizable, prepare};
//!
//! let operation = |invoked, returned, action| Operation {
//!     invoked: Time(invoked),
//!     returned: Time(returned),
//!     action,
//! };
//! let mut history = vec![
//!     operation(0, 10, Action::Write(1)),
//!     operation(5, 20, Action::Write(2)),
//!     operation(30, 40, Action::Read(Value::Text(1))),
//! ];
//! // The two writes overlap: either may have been the last.
//! assert_eq!(is_linearizable(&history), Ok(true));
//! history.push(operation(50, 60, Action::Read(Value::Text(2))));
//! assert_eq!(is_linearizable(&history), Ok(false));
//! // A write of unknown outcome that is never read can be dropped.
//! history.truncate(3);
//! history.push(operation(25, Time::NEVER.nanos(), Action::Write(3)));
//! assert_eq!(prepare(&history).len(), 3);
//! ```
//!
//! [`single`] checks histories that are built in memory and whose writes have distinct values.
//! [`History`] parses and checks any history in Jepsen's formats:
//!
//! ```
//! use rebound_history::{History, LinearizabilityResult, HistoryParseOptions};
//!
//! let text = r#"
//!     {:process 0, :type :invoke, :f :write, :value 1}
//!     {:process 0, :type :ok,     :f :write, :value 1}
//!     {:process 1, :type :invoke, :f :cas,   :value [1 2]}
//!     {:process 2, :type :invoke, :f :read,  :value nil}
//!     {:process 2, :type :ok,     :f :read,  :value 2}
//! "#;
//! let history = History::read(text, &HistoryParseOptions::default())?;
//! // Process 1 was never answered, but what process 2 read shows that it succeeded.
//! assert_eq!(history.judge(), LinearizabilityResult::Linearizable);
//! # Ok::<(), rebound_history::ParseError>(())
//! ```

mod call;
mod check;
mod contents;
mod distinct_writes;
mod edn;
mod error;
mod export;
mod history;
mod interner;
mod object;
mod observations;
mod parse;
mod partition;
mod record;
mod search;
pub mod single;
mod store;
mod values;

pub use check::{LinearizabilityResult, LinearizabilityViolation};
pub use error::ParseError;
pub use export::{LabelledRegisterOperation, to_edn};
pub use history::{History, HistoryParseOptions, OperationOutcomeCounts, OperationSourceText};
pub use object::HistoryDataType;
pub use search::{MAX_OPEN, SearchLimitReached};
