//! The migrations of the files that earlier releases have stored, in one module for each format.
//!
//! A migration works on text or on JSON values, and knows none of today's types. The reader of the
//! format calls it, so all other code sees only today's format.
//!
//! A new optional field needs no migration. To rename, remove or reinterpret a field:
//!
//! 1. Add a function to the module of its format, and name the last release that wrote the old form.
//!    It must leave a file in today's format unchanged.
//! 2. Call it from the format's reader. A checksum covers the stored form, so verify that first, as
//!    [`checkpoint::migrate`] does.
//! 3. Test it in `tests/compat` with that release's fixture, which must never be edited.

pub mod audit;
pub mod check;
pub mod checkpoint;
pub mod figures;
pub mod library_names;
pub mod outage;
pub mod reproducer;
pub mod scenario;
pub mod scenario_format;
pub mod schedule;
