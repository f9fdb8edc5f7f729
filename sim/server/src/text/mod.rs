//! Escaping, quoting and spelling suggestions for user-supplied text in messages.

mod escape;
mod file_name;
mod shell;
mod suggest;

pub use escape::{escape, is_unprintable, truncate};
pub use file_name::portable_file_name;
pub use shell::{shell_path, shell_word};
pub use suggest::{hint, nearest, no_such, quoted};

#[doc(hidden)]
pub use crate::compat::text::*;
