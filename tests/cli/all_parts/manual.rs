//! Runs the commands that the README and the manual show, and compares their output.
//!
//! Each `##` section of a chapter runs in its own folder, from top to bottom:
//!
//! - A block marked `file=NAME` is saved under that name.
//! - A block marked `from=PATH` must be a part of that file of the repository.
//! - In a `console` block, a line that starts with `$ ` is a command, and the lines after it are
//!   its output. `…` stands for omitted lines if it is alone, and otherwise for any text.
//! - A command that starts with `cd` or `source` also applies to the later ones.
//! - An `sh` or `bash` block runs as a script, and its output is not compared. It takes only a few
//!   of its `--seeds`, unless all cases are wanted.
//! - Each command must succeed. `rebound` may also exit with 1, except in a script marked `exit=0`.
//! - A block that cannot run is marked `skip="REASON"`.
//! - A command of the README must not print a warning, even in its omitted lines.
//! - A block with `--server` runs only in the tests of `real_servers::manual`.
//!
//! `REBOUND_BLESS=1` rewrites the output shown. Excerpts keep their position and length.
//! `--nocapture` prints the whole output of each command.

use std::net::TcpListener;
use std::path::Path;
use std::str::Lines;
use std::sync::Mutex;

use itertools::Itertools;

use crate::sampling::few_or_all;
use crate::support::program::Lab;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const GAP: &str = "…";

/// A shell function that turns the exit code of a finding into success.
const ALLOW_FINDINGS: &str = r#"rebound() { command rebound "$@" || [ $? -eq 1 ]; }"#;

/// Sections share pages, so only one test at a time may rewrite a page.
static REWRITING: Mutex<()> = Mutex::new(());

macro_rules! sections {
    ($($(#[$attribute:meta])* $name:ident: $page:literal $title:literal,)*) => {
        const SECTIONS: &[(&str, &str)] = &[$(($page, $title)),*];

        $(
            #[test]
            $(#[$attribute])*
            fn $name() {
                Reader::new(Lab::empty(), None).check_section($page, $title);
            }
        )*
    };
}

sections! {
    #[ignore = "large: runs every command of the README"]
    readme: "README.md" "Find, explain and keep a bounce",
    #[ignore = "large: runs a whole drill"]
    readme_drill: "README.md" "Three more uses",
    #[ignore = "large: runs every command of the tutorial"]
    tutorial: "docs/tutorial.md" "Tutorial",
    #[ignore = "large: runs a whole guide"]
    write_a_scenario: "docs/scenarios.md" "Write a scenario",
    #[ignore = "large: runs a whole guide"]
    investigate_a_finding: "docs/scenarios.md" "Investigate a finding",
    #[ignore = "large: runs a whole guide"]
    compare_versions: "docs/scenarios.md" "Compare versions and settings",
    remedies: "docs/scenarios.md" "Remedies",
    #[ignore = "large: runs a whole guide"]
    design_a_fix: "docs/scenarios.md" "Design a fix for the hand-over",
    search_for_bugs: "docs/scenarios.md" "Search for bugs",
    check_a_history: "docs/scenarios.md" "Check a history for linearizability",
    #[ignore = "large: runs a whole guide"]
    test_on_a_managed_service: "docs/programs.md" "Test on a managed service",
    #[ignore = "large: runs a whole guide"]
    find_the_risks: "docs/deployments.md" "Find and fix the risks",
    #[ignore = "large: runs a whole drill"]
    describe_your_deployment: "docs/deployments.md" "Describe your deployment",
    #[ignore = "large: explains a run of 200,000 events"]
    read_a_result: "docs/results.md" "Read a result",
    run_in_ci: "docs/results.md" "Run in CI",
    run_on_many_machines: "docs/results.md" "Run on many machines",
}

#[test]
fn the_steps_of_a_hazard_stop_if_another_process_has_one_of_their_ports() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let page = read("reports/hazards.md");
    let (_, rest) = page.split_once("```sh\n").unwrap();
    let (functions, _) = rest.split_once("```").unwrap();

    let run = |steps: &str| {
        let stubs =
            "valkey-server() { echo started; }; valkey-cli() { echo sent; }; sleep() { :; }";
        let lab = Lab::empty();
        lab.write(
            "steps",
            &format!("{functions}{stubs}\nports=({port})\n{steps}; cli 1 FLUSHALL"),
        );
        lab.shell("bash steps")
    };

    for steps in ["start 1", "replica 1", "cluster", "join 1 2", "sentinels"] {
        let ended = run(steps);
        assert_eq!((ended.code, &*ended.stdout), (1, ""), "{steps}");
        assert_eq!(ended.stderr, format!("port {port} is in use\n"));
    }

    let with_own_server = run(&format!("echo $$ > {port}.pid; start 1"));
    assert_eq!(with_own_server.stdout, "started\nsent\n");
}

/// `tests/system/runners/run.sh` runs the files that the manual quotes.
#[test]
fn each_quotation_is_in_its_file() {
    let mut count = 0;
    for chapter in chapters() {
        for block in CodeBlock::all(&read(&chapter)) {
            if let Some(file) = block.mark("from") {
                let text = block.text();
                assert!(read(&file).contains(&text), "{file} lacks:\n{text}");
                count += 1;
            }
        }
    }
    assert!(count > 0);
}

#[test]
fn a_test_runs_each_section_that_has_commands() {
    let server_tests = include_str!("../real/real_servers/manual.rs");

    for chapter in chapters() {
        for section in read(&chapter).split("\n## ") {
            let title = section.lines().next().expect("a title");
            let call = format!("check_section({chapter:?}, {title:?})");
            let runs_on_servers = server_tests.contains(&call);
            let runs_on_model = SECTIONS.contains(&(&chapter, title));

            for block in CodeBlock::runnable(section) {
                assert!(
                    runs_on_servers || (runs_on_model && !block.needs_server()),
                    "no test runs this block of {chapter}, {title}:\n{}",
                    block.text()
                );
            }
        }
    }
}

/// Returns the paths of the README and of the manual's pages.
fn chapters() -> Vec<String> {
    let mut paths = vec!["README.md".to_owned()];
    for entry in Path::new(ROOT).join("docs").read_dir().expect("the manual") {
        paths.push(format!("docs/{}", entry.unwrap().file_name().display()));
    }
    paths.retain(|path| path.ends_with(".md"));
    paths
}

/// Returns the `##` section of a page that has this title.
fn read_section(page: &str, title: &str) -> String {
    let heading = format!("{title}\n");
    let text = read(page);
    let section = text.split("\n## ").find(|part| part.starts_with(&heading));
    let section = section.unwrap_or_else(|| panic!("{page} lacks {title:?}"));
    section.to_owned()
}

/// A fenced block of a page.
struct CodeBlock<'page> {
    /// The language and the marks after the opening fence.
    info: &'page str,
    body: Vec<&'page str>,
}

impl<'page> CodeBlock<'page> {
    /// Takes the rest of a block from `lines`, if `line` opens one.
    fn read(line: &'page str, lines: &mut Lines<'page>) -> Option<Self> {
        let info = line.strip_prefix("```")?;
        let body = lines.take_while(|line| *line != "```").collect();
        Some(CodeBlock { info, body })
    }

    fn all(page: &'page str) -> Vec<Self> {
        let mut blocks = Vec::new();
        let mut lines = page.lines();
        while let Some(line) = lines.next() {
            blocks.extend(Self::read(line, &mut lines));
        }
        blocks
    }

    /// Returns the blocks of `page` that a test has to run.
    fn runnable(page: &'page str) -> Vec<Self> {
        let mut blocks = Self::all(page);
        blocks.retain(Self::is_runnable);
        blocks
    }

    fn text(&self) -> String {
        self.body.join("\n") + "\n"
    }

    fn language(&self) -> &str {
        self.info.split(' ').next().unwrap_or_default()
    }

    /// Returns the value of the mark `name=VALUE`.
    fn mark(&self, name: &str) -> Option<String> {
        let marks = shell_words::split(self.info).expect("balanced quotes");
        let prefix = format!("{name}=");
        let value = marks.iter().find_map(|mark| mark.strip_prefix(&prefix))?;

        assert!(!value.is_empty(), "```{}: {name} is empty", self.info);
        Some(value.to_owned())
    }

    fn is_script(&self) -> bool {
        matches!(self.language(), "sh" | "bash" | "shell")
    }

    fn is_runnable(&self) -> bool {
        let has_commands = self.is_script() || self.language() == "console";
        let is_file = self.mark("file").is_some() || self.mark("from").is_some();
        has_commands && !is_file && self.mark("skip").is_none()
    }

    fn needs_server(&self) -> bool {
        self.body
            .iter()
            .filter(|line| self.is_script() || line.starts_with("$ "))
            .any(|command| command.contains("--server"))
    }
}

/// A reader who types the commands of one page into a shell.
pub struct Reader {
    lab: Lab,
    has_server: bool,
    /// The commands that restore the shell's state, since each example gets a new shell.
    prelude: String,
    warnings: Vec<String>,
}

impl Reader {
    /// `server_folder` is the folder of `lab` that has `valkey-server`.
    pub fn new(lab: Lab, server_folder: Option<&str>) -> Reader {
        let prelude = server_folder.map(|folder| format!("PATH=$PWD/{folder}:$PATH\n"));
        Reader {
            lab,
            has_server: server_folder.is_some(),
            prelude: prelude.unwrap_or_default(),
            warnings: Vec::new(),
        }
    }

    /// Asserts that a section of a page shows what its commands print, or rewrites it.
    pub fn check_section(mut self, page: &str, title: &str) {
        let shown = read_section(page, title);
        assert!(
            !CodeBlock::runnable(&shown).is_empty(),
            "{page} shows no command under {title:?}"
        );
        let actual = self.run_page(&shown);
        if page == "README.md" {
            assert!(self.warnings.is_empty(), "{page}: {:#?}", self.warnings);
        }
        if std::env::var_os("REBOUND_BLESS").is_some() {
            if actual != shown {
                let _guard = REWRITING.lock().expect("no failed rewrite");
                let text = read(page).replace(&shown, &actual);
                std::fs::write(Path::new(ROOT).join(page), text).expect("a writable page");
            }
            return;
        }
        for (shown, actual) in shown.lines().zip(actual.lines()) {
            assert_eq!(shown, actual, "{page}; REBOUND_BLESS=1 rewrites it");
        }
    }

    /// Returns the page with the real output in its `console` blocks.
    fn run_page(&mut self, page: &str) -> String {
        let mut result = Vec::new();
        let mut lines = page.lines();
        while let Some(line) = lines.next() {
            result.push(line.to_owned());
            if let Some(block) = CodeBlock::read(line, &mut lines) {
                result.extend(self.run_block(&block));
                result.push("```".to_owned());
            }
        }
        result.join("\n") + "\n"
    }

    /// Saves, compares or runs a block, and returns the lines that it should have.
    fn run_block(&mut self, block: &CodeBlock<'_>) -> Vec<String> {
        let text = block.text();
        if let Some(file) = block.mark("file") {
            self.lab.write(&file, &text);
        }

        let unchanged = text.lines().map(str::to_owned).collect();
        let lacks_server = block.needs_server() && !self.has_server;
        if !block.is_runnable() || lacks_server {
            return unchanged;
        }
        if block.is_script() {
            self.run_script(block);
            return unchanged;
        }

        let mut result = Vec::new();
        for example in block.body.chunk_by(|_, next| !next.starts_with("$ ")) {
            result.push(example[0].to_owned());
            result.extend(self.run_example(example[0], &example[1..]));
        }
        result
    }

    /// Asserts that each command of a script succeeds.
    fn run_script(&self, block: &CodeBlock<'_>) {
        let text = block.text();
        let sample = text.lines().map(with_few_seeds).join("\n");
        let commands = few_or_all(sample, text);
        let wrapper = match block.mark("exit").as_deref() {
            None => ALLOW_FINDINGS,
            Some("0") => "",
            Some(code) => panic!("found exit={code}; expected exit=0"),
        };

        let script = format!("{}set -eo pipefail\n{wrapper}\n{commands}", self.prelude);
        let ended = self.lab.shell(&script);
        println!("{commands}\n{}{}", ended.stdout, ended.stderr);
        assert_eq!(ended.code, 0, "a command failed in:\n{commands}");
    }

    /// Runs a command, and returns the lines that the page should show for it.
    fn run_example(&mut self, line: &str, shown: &[&str]) -> Vec<String> {
        let command = line.strip_prefix("$ ").expect("a command after ```console");
        let script = format!("{}{command}\n", self.prelude);
        let ended = self.lab.shell(&script);
        println!("{line}\n{}{}", ended.stdout, ended.stderr);
        let is_flagged = ended.code == 1 && command.starts_with("rebound ");
        assert!(
            ended.code == 0 || is_flagged,
            "{command}: exit code {}",
            ended.code
        );
        if command.starts_with("cd ") || command.starts_with("source ") {
            self.prelude = script;
        }
        let printed = ended.stdout.lines().chain(ended.stderr.lines());
        let warnings = printed.filter(|line| line.contains("warning:"));
        self.warnings.extend(warnings.map(str::to_owned));
        let output = omit_hashes(&ended.stdout);
        let output: Vec<&str> = output.lines().map(str::trim_end).collect();
        let as_shown = |line| {
            let pattern = shown
                .iter()
                .find(|pattern| **pattern != GAP && fits(pattern, line));
            pattern.copied().unwrap_or(line).to_owned()
        };
        excerpt(&output, shown).into_iter().map(as_shown).collect()
    }
}

fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(ROOT).join(path))
        .unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// Replaces the value of `--seeds` in a command with a short range.
fn with_few_seeds(command: &str) -> String {
    let Some((before, after)) = command.split_once("--seeds ") else {
        return command.to_owned();
    };
    let rest = after.trim_start_matches(|character| character != ' ');
    format!("{before}--seeds 0..3{rest}")
}

/// Replaces the hashes of servers and programs, which differ between installations.
fn omit_hashes(output: &str) -> String {
    let mut result = output.replace("-aarch64", "");
    for marker in ["@", "--build ", "hash "] {
        for rest in output.split(marker).skip(1) {
            let length = rest.bytes().take_while(u8::is_ascii_hexdigit).count();
            if length == 8 {
                result = result.replace(&rest[..length], GAP);
            }
        }
    }
    result
}

/// Returns whether `line` equals `pattern` with some text in place of each gap.
fn fits(pattern: &str, line: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once(GAP) else {
        return pattern == line;
    };
    line.strip_prefix(start).is_some_and(|rest| {
        let mut suffixes = (0..=rest.len()).filter_map(|index| rest.get(index..));
        suffixes.any(|suffix| fits(pattern, suffix))
    })
}

/// Returns the index of the first line that fits `shown`, or else of the most similar one, which
/// still locates an excerpt whose figures or wording have changed.
fn locate(lines: &[&str], shown: &str) -> usize {
    let missing_words = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        shown
            .split_whitespace()
            .filter(|word| !words.contains(word))
            .count()
    };
    (0..lines.len())
        .min_by_key(|&index| (!fits(shown, lines[index]), missing_words(lines[index])))
        .unwrap_or_else(|| panic!("the output ends before {shown:?}"))
}

/// Cuts `output` down to the shape of `shown`, which equals the result if it is accurate.
fn excerpt<'a>(output: &[&'a str], shown: &[&str]) -> Vec<&'a str> {
    let parts: Vec<&[&str]> = shown.split(|line| *line == GAP).collect();
    let [head, middle @ .., tail] = &parts[..] else {
        return output.to_vec();
    };
    let (head, rest) = output.split_at(head.len().min(output.len()));
    let (mut rest, tail) = rest.split_at(rest.len().saturating_sub(tail.len()));
    let mut result = head.to_vec();
    for part in middle {
        let first = part.first().expect("a line between two gaps");
        let start = locate(rest, first);
        let end = rest.len().min(start + part.len());
        result.push(GAP);
        result.extend(&rest[start..end]);
        rest = &rest[end..];
    }
    result.push(GAP);
    result.extend(tail);
    result
}

#[test]
fn an_excerpt_equals_what_is_shown_only_if_that_is_accurate() {
    let output = ["a 1", "b 2", "c 3", "d 4", "e 5", "f 6"];
    let accurate = ["a 1", GAP, "c 3", "d 4", GAP, "f 6"];
    assert_eq!(excerpt(&output, &accurate), accurate);
    let stale = ["a 0", GAP, "c 0", "x", GAP, "y"];
    assert_eq!(excerpt(&output, &stale), accurate);
    assert_eq!(excerpt(&output, &["a 1"]), output);
}

#[test]
fn a_gap_within_a_line_excuses_only_its_own_text() {
    assert!(fits("1.3…s old crashes…", "1.359s old crashes"));
    assert!(!fits("1.3…s old crashes", "1.459s old crashes"));
    assert!(!fits("1.3…s old crashes", "1.359s old crashes again"));
    assert_eq!(omit_hashes("a@bus on 9.1.0@2f5d9e43,"), "a@bus on 9.1.0@…,");
}

/// `REBOUND_BLESS` does not rewrite this page, because each excerpt is the symptom itself.
#[test]
#[ignore = "large: runs the scenario of every symptom"]
fn each_symptom_is_reproduced() {
    let mut reader = Reader::new(Lab::empty(), None);
    for block in CodeBlock::runnable(&read("docs/operators/symptoms.md")) {
        assert_eq!(reader.run_block(&block), block.body);
    }
}

#[test]
fn a_script_fails_at_any_command_that_is_not_excused() {
    let flagged = "rebound run clean-failover --version 8.0.0-rc1 --seed 25 --no-advice";
    for (info, command, passes) in [
        ("sh", flagged, true),
        ("sh exit=0", flagged, false),
        ("sh", "rebound run missing.json", false),
        ("bash", "false | cat", false),
        ("sh skip=\"needs a terminal\"", "false", true),
        ("sh skip=\"\"", "true", false),
    ] {
        let page = format!("```{info}\n{command}\ntrue\n```\n");
        let result = std::panic::catch_unwind(|| Reader::new(Lab::empty(), None).run_page(&page));
        assert_eq!(result.is_ok(), passes, "{page}");
    }
}
