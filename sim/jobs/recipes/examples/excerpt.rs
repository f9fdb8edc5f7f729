//! Prints the lines of a recipe's file as a report would, so that the scorecard can run them.

use std::error::Error;
use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use rebound_engine::Duration;
use rebound_recipes::{ClientRecipe, LibraryVersion, RecipeUse};

#[derive(Parser)]
struct ExcerptArguments {
    /// The recipe
    file: PathBuf,
    /// The deployment's mode
    #[arg(value_parser = ["standalone", "dns", "sentinel", "cluster"])]
    mode: String,
    /// The seconds of the program's longest blocking call, or `unlimited`
    #[arg(long, default_value = "2")]
    block: String,
    /// The version of the program's client library
    #[arg(long)]
    version: Option<String>,
}

fn render(arguments: &ExcerptArguments) -> Result<String, Box<dyn Error>> {
    let mut usage = RecipeUse {
        mode: arguments.mode.clone(),
        blocks_endlessly: arguments.block == "unlimited",
        ..RecipeUse::default()
    };

    if !usage.blocks_endlessly {
        let seconds = arguments.block.parse();
        let seconds = seconds.map_err(|_| "--block takes whole seconds, or `unlimited`")?;
        usage.longest_command = Duration::secs(seconds);
    }
    if let Some(version) = &arguments.version {
        let version = LibraryVersion::parse(version);
        usage.version = Some(version.ok_or("--version takes a version such as 6.0")?);
    }

    let text = fs::read_to_string(&arguments.file)?;
    let recipe = ClientRecipe::parse(&text)?;
    usage.longest_command = usage.longest_command.max(recipe.longest_block());
    Ok(recipe.code_for(&usage))
}

fn main() -> ExitCode {
    let arguments = ExcerptArguments::parse();
    match render(&arguments) {
        Ok(code) => {
            println!("{code}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{}: {error}", arguments.file.display());
            ExitCode::FAILURE
        }
    }
}
