//! Integration tests of stories.

mod lent;
mod sentences;
