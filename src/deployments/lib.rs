//! The part of the command line for deployments: `drill` and `init`.

mod drill;
mod init;
mod progress;

use rebound_cli::commands::schema::SchemaName;
use rebound_cli::hook::PartName;
use rebound_cli::parts::{Part, PartCommand};
use rebound_cli::writer::IS_DEPLOYMENT_FILE;
use schemars::{Schema, schema_for};

/// The part for deployments.
pub struct Deployments;

impl Part for Deployments {
    fn name(&self) -> PartName {
        PartName::Deployments
    }

    fn commands(&self) -> Vec<PartCommand> {
        vec![
            PartCommand::new("drill", drill::run),
            PartCommand::new("init", init::run),
        ]
    }

    fn schema(&self, format: SchemaName) -> Option<Schema> {
        (format == SchemaName::Init).then(|| schema_for!(drill::InitReport))
    }

    fn provide_hooks(&self) {
        IS_DEPLOYMENT_FILE.provide(rebound_import::files::is_deployment_file);
    }
}
