//! `rebound init`: generates a failover scenario from a deployment's configuration files.
//!
//! `input` recognises and parses each file. `deployment` collects their content, `scenario` turns
//! that into servers and clients, and `drill` adds the steps.
//!
//! The inputs hold passwords. A value is therefore copied or quoted only if its setting is known to
//! be harmless, and an error about a line never quotes the line.

mod catalog;
mod clients;
mod cluster_nodes;
mod config_get;
mod deployment;
mod directive;
mod drill;
mod info;
mod input;
mod options;
mod report;
mod scenario;
mod sentinel;
mod settings;
mod topology;

use std::path::Path;

use rebound_batch::files;

use crate::exit::{Exit, Failure};
use crate::output::{Output, print_multiline};
use deployment::ImportedDeployment;
pub use options::Arguments;
pub use report::InitReport;

/// Writes the scenario, and reports how each setting was treated.
pub fn run(arguments: &Arguments, out: &mut Output) -> Result<Exit, Failure> {
    if let Some(path) = &arguments.out {
        check_output(path, arguments)?;
    }
    let report = build(arguments).map_err(Failure::usage)?;
    let scenario = rebound_batch::shrink::text(&report.scenario);
    if let Some(path) = &arguments.out {
        files::write(path, scenario.as_bytes())?;
    }
    if out.json_wanted() {
        out.json(&report)?;
    } else if arguments.out.is_some() {
        out.text(&report.text(out))?;
    } else {
        out.text(&scenario)?;
        out.flush()?;
        let summary = report.text(out);
        if !summary.is_empty() {
            print_multiline(summary.trim_end());
        }
    }
    Ok(Exit::Clean)
}

fn check_output(path: &Path, arguments: &Arguments) -> Result<(), Failure> {
    let name = path.display();
    if (arguments.files.iter()).any(|input| files::are_same(input, path)) {
        let message = format!("{name} is also an input: expected another file for --out");
        return Err(Failure::usage(message));
    }
    if path.is_file() && !arguments.force {
        let message = format!("{name} exists: pass --force to replace it");
        return Err(Failure::usage(message));
    }
    Ok(files::probe(path)?)
}

fn build(arguments: &Arguments) -> Result<InitReport, String> {
    let mut assumptions = Vec::new();
    let inputs = arguments.files.iter().map(|path| input::read(path));
    let inputs = inputs.collect::<Result<Vec<_>, _>>()?;
    let (deployment, inputs) = ImportedDeployment::collect(inputs, arguments, &mut assumptions)?;
    let scenario = scenario::build(&deployment, arguments, &mut assumptions)?;
    Ok(InitReport {
        schema: InitReport::SCHEMA,
        file: (arguments.out.as_ref()).map(|path| path.display().to_string()),
        inputs,
        assumptions,
        scenario,
    })
}
