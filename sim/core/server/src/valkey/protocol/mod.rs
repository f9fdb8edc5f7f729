//! The protocol: commands, replies, errors and configuration keys, and their text forms.

pub mod codec;
pub(super) mod command;
pub(super) mod config;
pub(super) mod config_values;
pub(super) mod error;
pub(super) mod message;
pub(super) mod shutdown_options;
