//! The part of the command line for specialists: `tui`, `explore`, `mutate` and `check-history`.

mod check_history;
mod explore;
mod mutate;
mod progress;
mod tui;
mod viewer;

use rebound_cli::commands::schema::SchemaName;
use rebound_cli::hook::PartName;
use rebound_cli::parts::{Part, PartCommand};
use rebound_explore::ExploreReport;
use rebound_mutate::MutateReport;
use schemars::{Schema, schema_for};

/// The part for specialists.
pub struct Specialists;

impl Part for Specialists {
    fn name(&self) -> PartName {
        PartName::Specialists
    }

    fn commands(&self) -> Vec<PartCommand> {
        vec![
            PartCommand::new("check-history", check_history::run),
            PartCommand::new("explore", explore::run),
            PartCommand::new("mutate", mutate::run),
            PartCommand::new("tui", tui::run),
        ]
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the other formats are not this part's"
    )]
    fn schema(&self, format: SchemaName) -> Option<Schema> {
        Some(match format {
            SchemaName::CheckHistory => schema_for!(check_history::HistoriesReport),
            SchemaName::Explore => schema_for!(ExploreReport),
            SchemaName::Mutate => schema_for!(MutateReport),
            _ => return None,
        })
    }
}
