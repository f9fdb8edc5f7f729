//! Integration tests of stories.

mod allocations;
mod sentences;
