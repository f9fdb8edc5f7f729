//! The layout of the help: commands grouped by task, examples, and only the options that apply.

use clap::builder::styling::{self, AnsiColor, Styles};
use clap::{Arg, Command};

use crate::output::Style;

/// Clap's styles, limited to the escape sequences that [`Style`] lets through.
const STYLES: Styles = Styles::plain()
    .header(styling::Style::new().bold())
    .usage(styling::Style::new().bold())
    .literal(AnsiColor::Green.on_default())
    .valid(AnsiColor::Green.on_default())
    .invalid(AnsiColor::Yellow.on_default());

/// The options that `-h` lists in addition to those of a command's examples.
const COMMON_OPTIONS: [&str; 8] = [
    "seed", "seeds", "version", "set", "server", "html", "out", "json",
];

/// The users' main tasks, each with the command that starts it.
pub const TASKS: [(&str, &str); 6] = [
    (
        "Find the seeds in which a failover bounces clients between servers",
        "sweep clean-failover --version 8.0.0-rc1 --seeds 0..30",
    ),
    (
        "Reproduce and explain one seed",
        "run clean-failover --version 8.0.0-rc1 --seed 25",
    ),
    (
        "Keep that seed, so that `rebound check` tests it in CI",
        "check clean-failover --version 8.0.0-rc1 --seed 25 --keep",
    ),
    (
        "Judge a patch to the server",
        "compare --server old/valkey-server --server new/valkey-server",
    ),
    (
        "Test your application in many failovers",
        "test --mode sentinel -- ./my-app",
    ),
    (
        "Rehearse a failover of your deployment",
        "drill --cli 'valkey-cli -h HOST'",
    ),
];

/// The first group has the commands of the README, in its order.
pub const GROUPS: &[(&str, &[&str])] = &[
    (
        "Main commands",
        &[
            "sweep", "replay", "run", "check", "compare", "drill", "test", "audit",
        ],
    ),
    (
        "Investigate a finding",
        &["report", "tui", "shrink", "cause", "bisect"],
    ),
    (
        "Set up and look up",
        &[
            "scenarios",
            "init",
            "versions",
            "libraries",
            "schema",
            "completions",
            "man",
        ],
    ),
    (
        "For specialists",
        &[
            "merge",
            "serve",
            "explore",
            "mutate",
            "conform",
            "check-history",
        ],
    ),
];

/// Each example starts with the command that it belongs to.
const EXAMPLES: &[&str] = &[
    "audit --server ./patched/valkey-server --baseline ./unstable/valkey-server",
    "audit --server src/valkey-server --seeds 0..200 sentinel-classic-crash",
    "drill valkey.conf sentinel.conf --client lettuce",
    "drill compose.yml --cli valkey-cli --max-outage 15s",
    "drill nodes.conf --drill silent-host,split-brain --verbose",
    "init -o failover.yaml",
    "init valkey.conf sentinel.conf --client lettuce --from 8.1 --to 9.1 --out upgrade.json",
    "init nodes.conf --client go-redis --drill silent-host --out silent-host.json",
    "init --mode cluster -o cluster.yaml",
    "test --mode sentinel -- python3 worker.py",
    "test drill.json --max-outage 10s --junit rebound.xml -- pytest",
    "test --mode cluster --program old=./client-1.0 --program new=./client-1.1",
    "run handover-slow",
    "run my-scenario.yaml --version 9.1 --seed 7",
    "run clean-failover --set repl-timeout=10 --set command_timeout=500ms",
    "sweep clean-failover --seeds 0..1000",
    "sweep sentinel-classic-crash --server valkey-server --seeds 0..200 -- python3 worker.py",
    "sweep anything --swarm --seeds 0..100 --keep finds",
    "compare --server ./unstable/valkey-server --server ./patched/valkey-server",
    "compare handover-slow --seeds 0..20 --versions 8.0.0-rc1,8.0.1",
    "compare clean-failover --vary command_timeout=100ms,2s",
    "compare clean-failover --vary library=lettuce,valkey-go-redirect --versions 7.2.7,9.1",
    "compare sentinel-classic-crash --suggest",
    "scenarios",
    "scenarios clean-failover -o my-scenario.yaml",
    "replay handover-slow --from 1s --limit 20",
    "replay handover-slow --format svg -o run.svg",
    "report handover-slow --open",
    "report handover-slow --seeds 0..100 --out sweep.html",
    "tui handover-slow",
    "shrink handover-slow --out small.json",
    "cause clean-failover --version 8.0.0-rc1 --seed 25",
    "bisect handover-slow --seed 1",
    "check handover-slow --keep --seed 5",
    "check --junit rebound.xml",
    "check my-scenarios --server valkey-server -- python3 worker.py",
    "explore clean-failover --clients 1 --commands 1 --losses 1",
    "mutate clean-failover",
    "merge 1.json 2.json 3.json",
    "serve clean-failover -- python3 client.py",
    "serve clean-failover --port 7000 --pace 0.1",
    "conform --server /usr/bin/valkey-server clean-failover",
    "check-history history.edn",
    "versions 9.1+target-holds",
    "libraries ioredis-cluster",
    "schema scenario > scenario.schema.json",
    "completions bash > ~/.local/share/bash-completion/completions/rebound",
    "man --out man1",
];

/// Returns whether a global option affects `command`. Every command accepts all of them, because
/// they can precede its name.
pub fn option_applies_to(option: &str, command: &str) -> bool {
    let prints_a_file = matches!(command, "schema" | "completions" | "man");
    let is_a_listing = prints_a_file || matches!(command, "versions" | "libraries" | "scenarios");
    match option {
        "format" | "json" => !prints_a_file && command != "tui",
        "quiet" => !is_a_listing && command != "tui",
        "verbose" => matches!(
            command,
            "drill"
                | "init"
                | "run"
                | "sweep"
                | "compare"
                | "merge"
                | "serve"
                | "audit"
                | "test"
                | "versions"
        ),
        "git_bisect" => !is_a_listing && !matches!(command, "init" | "report" | "tui"),
        "color" => !prints_a_file,
        _ => true,
    }
}

/// Adds the tasks, the command groups and the examples to the program's help.
pub fn arrange(program: Command) -> Command {
    let template = format!(
        "{}For options and examples, run `rebound COMMAND --help`.\n\n\
         {{usage-heading}} {{usage}}\n\n{}\n{{options}}{{after-help}}",
        overview(&program, GROUPS.len()),
        Style::Bold.apply("Options:")
    );
    let globals: Vec<Arg> = program.get_arguments().cloned().collect();
    program
        .styles(STYLES)
        .help_template(template)
        .mut_args(|option| describe(option, None))
        .mut_subcommands(|command| arrange_subcommand(command, &globals))
}

/// Adds the global options that affect a subcommand to its help, and ends it with the examples.
fn arrange_subcommand(command: Command, globals: &[Arg]) -> Command {
    let name = command.get_name().to_owned();
    // A command's own copy of a global option takes the place of the inherited one.
    let options = globals.iter().cloned();
    let command = command.args(options.map(|option| describe(option, Some(&name))));

    let mut after = render_examples(&name);
    if let Some(notes) = command.get_after_help() {
        after = format!("{notes}\n\n{after}");
    }
    command.after_help(after)
}

/// Reduces the help to one screen, for `-h`.
pub fn abridge(program: Command) -> Command {
    let template =
        overview(&program, 1) + "\nFor more, run `rebound COMMAND -h` or `rebound --help`.";
    program.help_template(template).mut_subcommands(|command| {
        let name = command.get_name();
        let examples = render_examples(name);
        let after = format!("{examples}\n\nFor all options, run `rebound {name} --help`.");
        let used = examples
            .split_whitespace()
            .filter_map(|word| word.strip_prefix("--"));
        let listed: Vec<&str> = used.chain(COMMON_OPTIONS).collect();
        command.after_help(after).mut_args(|option| {
            let is_hidden = option.is_hide_set()
                || option
                    .get_long()
                    .is_some_and(|long| !listed.contains(&long));
            let help = option
                .get_help()
                .map(ToString::to_string)
                .unwrap_or_default();
            let clause_end = [". ", "; "].iter().filter_map(|end| help.find(end)).min();
            let first_clause = help[..clause_end.unwrap_or(help.len())].to_owned();
            option.hide(is_hidden).help_heading(None).help(first_clause)
        })
    })
}

/// Adapts a global option to the help of `command`, or of the program itself.
fn describe(option: Arg, command: Option<&str>) -> Arg {
    let id = option.get_id().to_string();
    let option = option
        .hide(command.is_some_and(|command| !option_applies_to(&id, command)))
        .display_order(900);
    let help = match id.as_str() {
        "format" => "Output format (mermaid and svg are for `replay`)",
        "color" => "When to use colour; auto respects NO_COLOR",
        "verbose" if command == Some("versions") => {
            return option.help("Compare the rules of all versions, in tables");
        }
        _ => return option,
    };
    // Clap's own list of documented values would switch the whole help to its long layout.
    let help = format!("{help}{}", possible_values(&option));
    option.help(help).hide_possible_values(true)
}

fn possible_values(option: &Arg) -> String {
    if !option.get_action().takes_values() {
        return String::new();
    }
    let values = option.get_possible_values();
    let names: Vec<&str> = values.iter().map(|value| value.get_name()).collect();
    format!(" [possible values: {}]", names.join(", "))
}

/// Returns the template of the tasks and the commands. Only the first `described` groups get descriptions.
fn overview(program: &Command, described: usize) -> String {
    let tasks = TASKS.map(|(task, line)| format!("{task}:\n  rebound {line}\n"));
    let mut text = format!("{{about-with-newline}}\n{}\n", tasks.concat());
    for (index, (heading, names)) in GROUPS.iter().enumerate() {
        text += &Style::Bold.apply(&format!("{heading}:"));
        if index >= described {
            text += &format!(" {}\n", Style::Good.apply(&names.join(", ")));
            continue;
        }
        for command in names
            .iter()
            .filter_map(|name| program.find_subcommand(name))
        {
            let name = Style::Good.apply(&format!("{:13}", command.get_name()));
            text += &format!("\n  {name}  {}", command.get_about().unwrap_or_default());
        }
        text += "\n\n";
    }
    text
}

pub fn render_examples(command: &str) -> String {
    let examples = EXAMPLES
        .iter()
        .filter(|example| example.split(' ').next() == Some(command));
    let lines: Vec<String> = examples
        .map(|example| format!("  rebound {example}"))
        .collect();
    format!("{}\n{}", Style::Bold.apply("Examples:"), lines.join("\n"))
}
