//! `rebound man`: generates man pages from the help text.

use std::path::PathBuf;

use clap::Args;

use crate::exit::{Exit, Failure};
use crate::output::Output;

/// Arguments of `rebound man`.
#[derive(Args)]
pub struct Arguments {
    /// Write a page for each command to this folder [default: print rebound.1]
    #[arg(long, short, value_name = "FOLDER")]
    out: Option<PathBuf>,
}

pub fn run(
    arguments: &Arguments,
    program: clap::Command,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let failed =
        |error: std::io::Error| Failure::usage(format!("cannot write the manual: {error}"));
    match &arguments.out {
        None => {
            let mut page = Vec::new();
            clap_mangen::Man::new(program)
                .render(&mut page)
                .map_err(failed)?;
            out.text(&String::from_utf8_lossy(&page))?;
        }
        Some(folder) => {
            std::fs::create_dir_all(folder)
                .and_then(|()| clap_mangen::generate_to(program, folder))
                .map_err(failed)?;
        }
    }
    Ok(Exit::Clean)
}
