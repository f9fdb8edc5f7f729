//! The effects of the commands with which start scripts prepare and launch a server.

use itertools::Itertools;

use super::variables::{is_unknown, unknown_value};
use super::{CommandSuccess, STANDARD_INPUT, ScriptTracer, UNKNOWN_OUTPUT, file_value, sed};
use crate::files::containers::files::file_name;
use crate::source::{InputLine, InputPlace, matches_glob};

const SERVERS: [&str; 5] = [
    "valkey-server",
    "redis-server",
    "valkey-sentinel",
    "redis-sentinel",
    "redis-stack-server",
];
/// The programs that run the rest of their arguments as a command.
const WRAPPERS: [&str; 7] = [
    "exec",
    "env",
    "nohup",
    "tini",
    "dumb-init",
    "docker-entrypoint.sh",
    "--",
];

/// Programs that change no file, variable or server.
const HARMLESS: &str = "cut date dig getent grep head hostname id ls nc nslookup ping sha1sum tr";

/// Returns whether a command has an effect that [`ScriptTracer::call`] only approximates.
fn is_approximated(name: &str, words: &[&str]) -> bool {
    let has_other_option = |known: &[&str]| {
        words
            .iter()
            .any(|word| word.starts_with('-') && !known.contains(word))
    };
    match name {
        "rm" | "exit" => true,
        // The server writes these files, so the test has another result at a restart.
        "[" | "[[" | "test" => words
            .iter()
            .any(|word| word.ends_with("nodes.conf") || word.ends_with(".rdb")),
        "set" => words.contains(&"--"),
        "echo" => matches!(words, ["-n" | "-en" | "-ne", ..]),
        "tee" | "cp" | "mv" => has_other_option(&["-a", "-f", "-p", "-v"]),
        "sed" => has_other_option(&["-i", "-e"]),
        _ => false,
    }
}

impl ScriptTracer<'_, '_> {
    /// Follows one command, whose standard input is `input`.
    pub(super) fn call(&mut self, command: &[InputLine], input: Vec<InputLine>) -> CommandSuccess {
        let (program, rest) = command.split_first()?;
        let (name, place) = (file_name(&program.text), &program.place);
        let words: Vec<&str> = rest.iter().map(|it| &*it.text).collect();
        let operands: Vec<&str> = words
            .iter()
            .copied()
            .filter(|it| !it.starts_with('-'))
            .collect();
        if let Some(body) = self.functions.get(name).cloned() {
            return self.with_arguments(&words, |tracer| tracer.run_commands(&body));
        }
        self.outcome.is_conditional |= is_approximated(name, &words);
        match (name, &operands[..]) {
            ("[" | "[[" | "test", _) => {
                return self
                    .test(&words[..words.len().saturating_sub(usize::from(name != "test"))]);
            }
            ("eval", _) => return self.run_script(&place.with_lines(&words.join(" "))),
            ("false", _) => return Some(false),
            (
                "true" | ":" | "set" | "sleep" | "mkdir" | "chmod" | "chown" | "touch" | "rm"
                | "exit",
                _,
            ) => {}
            ("cd", [directory]) => self.files.working_directory = (*directory).to_owned(),
            ("hostname", _) if !words.iter().any(|it| it.eq_ignore_ascii_case("-i")) => {
                self.print_host_name(place)
            }
            ("cat", ["/proc/sys/kernel/hostname" | "/etc/hostname"]) => self.print_host_name(place),
            ("echo", _) => {
                let text = words
                    .iter()
                    .skip_while(|it| ["-e", "-n", "-en", "-ne"].contains(it))
                    .join(" ");
                self.print(place.with_lines(&text.replace("\\n", "\n")));
            }
            ("printf", _) => self.print_formatted(place, &words),
            ("cat", []) => self.print(input),
            ("cat", paths) => paths
                .iter()
                .for_each(|path| self.print(self.read(place, path))),
            ("tee", [path]) => self.write(place, path, input, words.contains(&"-a")),
            ("envsubst", _) => {
                for line in input {
                    self.print(place.with_lines(&self.outcome.variables.interpolate(&line.text)));
                }
            }
            ("cp" | "mv" | "ln", [sources @ .., target]) => {
                for (name, lines) in sources
                    .iter()
                    .flat_map(|it| self.files.matching(it))
                    .collect_vec()
                {
                    self.write(place, &format!("{target}/{name}"), lines.to_vec(), false);
                }
                for source in sources.iter().filter(|it| !it.contains('*')) {
                    // The target may be a directory.
                    for path in [
                        (*target).to_owned(),
                        format!("{target}/{}", file_name(source)),
                    ] {
                        self.write(place, &path, self.read(place, source), false);
                    }
                }
            }
            ("sed", _) => self.edit(place, &words, input),
            ("sh" | "bash" | "ash" | "dash", []) => return self.run_script(&input),
            ("sh" | "bash" | "ash" | "dash" | "." | "source", _) => {
                return self.call_shell(name, rest);
            }
            _ if SERVERS.contains(&name) => {
                self.files.write(STANDARD_INPUT, input);
                self.launch(command);
            }
            _ => return self.call_program(command, input),
        }
        Some(true)
    }

    fn call_shell(&mut self, name: &str, arguments: &[InputLine]) -> CommandSuccess {
        let start = arguments
            .iter()
            .position(|it| !it.text.starts_with('-') && it.text != "pipefail")?;
        let (options, command) = arguments.split_at(start);
        if options.iter().any(|it| it.text.contains('c')) {
            let words: Vec<&str> = command.iter().skip(2).map(|it| &*it.text).collect();
            let script = command[0].place.with_lines(&command[0].text);
            return self.with_arguments(&words, |tracer| tracer.run_script(&script));
        }
        if !name.ends_with("sh") {
            return self.run_script(&self.files.read(&command[0].text)?);
        }
        self.call_program(command, Vec::new())
    }

    fn call_program(&mut self, command: &[InputLine], input: Vec<InputLine>) -> CommandSuccess {
        let (program, rest) = command.split_first()?;
        let name = file_name(&program.text);
        let is_script = name.ends_with(".sh");
        let script = if is_script {
            self.files.read_or_find(&program.text)
        } else {
            program
                .text
                .contains('/')
                .then(|| self.files.read(&program.text))
                .flatten()
        };
        if let Some(script) = script {
            let words: Vec<&str> = rest.iter().map(|it| &*it.text).collect();
            return self.with_arguments(&words, |tracer| tracer.run_script(&script));
        }
        let server = rest
            .iter()
            .position(|it| SERVERS.contains(&file_name(&it.text)));
        let switches_user = matches!(name, "gosu" | "su-exec" | "setpriv");
        if let Some(start) = server
            .filter(|_| switches_user || is_script)
            .or(WRAPPERS.contains(&name).then_some(0))
        {
            return self.nested(|tracer| tracer.call(&rest[start..], input));
        }
        if is_script {
            self.outcome.image_script = Some(command.to_vec());
        }
        self.outcome.is_conditional |= !HARMLESS.split(' ').contains(&name)
            && !matches_glob(&program.text, "/opt/bitnami/scripts/*");
        self.print(program.place.with_lines(UNKNOWN_OUTPUT));
        None
    }

    /// Records a server's command. Of undecided branches, that of a replica wins, because the first
    /// pod becomes the primary anyway.
    fn launch(&mut self, command: &[InputLine]) {
        let has = |command: &[InputLine], options: [&str; 2]| {
            command.iter().any(|it| options.contains(&&*it.text))
        };
        if has(command, ["--version", "-v"]) {
            return;
        }
        let earlier = self.outcome.server_command.as_ref();
        if !earlier.is_some_and(|it| has(it, ["--replicaof", "--slaveof"])) {
            self.outcome.server_command = Some(command.to_vec());
        }
        self.outcome.is_conditional |= self.is_undecided;
        let detaches = self.is_in_background
            || command
                .windows(2)
                .any(|it| it[0].text == "--daemonize" && it[1].text == "yes");
        // An undecided branch may be the body of a loop.
        self.outcome.has_several_servers |=
            self.has_background_server || detaches && self.is_undecided;
        self.has_background_server |= detaches;
        self.has_ended = !self.is_undecided && !detaches;
    }

    fn print_host_name(&mut self, place: &InputPlace) {
        self.print(place.with_lines(&self.outcome.variables.get("HOSTNAME").unwrap_or_default()));
    }

    fn print_formatted(&mut self, place: &InputPlace, words: &[&str]) {
        let Some((format, values)) = words.split_first() else {
            return;
        };
        let format = format.replace("\\n", "\n").replace("%d", "%s");
        let rounds = values.chunks(format.matches("%s").count().max(1));
        for values in rounds.pad_using(1, |_| &[]) {
            let text: String = format
                .split("%s")
                .interleave(values.iter().copied())
                .collect();
            self.print(place.with_lines(&text));
        }
    }

    /// Returns a file. A missing configuration file becomes an `include`, which is reported later.
    pub(super) fn read(&self, place: &InputPlace, path: &str) -> Vec<InputLine> {
        if !file_name(path).contains("conf") && !path.contains('*') {
            return self
                .files
                .read(path)
                .unwrap_or_else(|| place.with_lines(&file_value(self.files, path)));
        }
        self.files
            .read_or_find(path)
            .unwrap_or_else(|| place.with_lines(&format!("include '{path}'")))
    }

    pub(super) fn write(
        &mut self,
        place: &InputPlace,
        path: &str,
        mut lines: Vec<InputLine>,
        appends: bool,
    ) {
        if path.starts_with("/dev/") {
            return;
        }
        let unknown = lines.extract_if(.., |it| it.text == UNKNOWN_OUTPUT).count();
        self.outcome.is_conditional |= self.is_undecided || unknown > 0;
        if appends {
            let earlier = self.files.read(path);
            if earlier.is_none() && self.files.is_external(path) {
                // The mounted file's own name, which the result no longer has.
                lines.insert(
                    0,
                    place.with_text(format!("include '/{}'", self.files.resolve(path).1)),
                );
            }
            lines.splice(..0, earlier.unwrap_or_default());
        }
        if self.spend_on(&lines) {
            self.files.write(path, lines);
        }
    }

    fn edit(&mut self, place: &InputPlace, words: &[&str], input: Vec<InputLine>) {
        let operands: Vec<&str> = words
            .iter()
            .copied()
            .filter(|it| !it.starts_with('-'))
            .collect();
        let count = words.iter().filter(|it| **it == "-e").count().max(1);
        let Some((scripts, paths)) = operands.split_at_checked(count) else {
            return;
        };
        let apply = |lines: &mut Vec<InputLine>| {
            scripts
                .iter()
                .filter(|it| sed::apply(it, lines).is_none())
                .count()
                == 0
        };
        if paths.is_empty() {
            let mut lines = input;
            // Scripts escape a password with `&` for a later replacement, which undoes that.
            let is_understood = scripts[0].contains("\\&") || apply(&mut lines);
            self.print(if is_understood {
                lines
            } else {
                place.with_lines(UNKNOWN_OUTPUT)
            });
        }
        for path in paths {
            let mut lines = self.read(place, path);
            self.outcome.is_conditional |= !apply(&mut lines);
            if !words.iter().any(|it| it.starts_with("-i")) {
                self.print(lines);
            } else if self.files.read_or_find(path).is_some() {
                self.write(place, path, lines, false);
            }
        }
    }

    /// Evaluates the expression of `test`.
    fn test(&mut self, words: &[&str]) -> CommandSuccess {
        let mut any = Some(false);
        for alternative in words.split(|it| ["||", "-o"].contains(it)) {
            let mut all = Some(true);
            for term in alternative.split(|it| ["&&", "-a"].contains(it)) {
                let negated = term.strip_prefix(&["!"]);
                let holds = self
                    .test_term(negated.unwrap_or(term))
                    .map(|it| it != negated.is_some());
                all = super::both(all, holds);
            }
            any = super::either(any, all);
        }
        any
    }

    fn test_term(&mut self, words: &[&str]) -> CommandSuccess {
        // A variable from a Secret or from the environment is there to be set.
        let is_set = |value: &str| (value != UNKNOWN_OUTPUT).then_some(!value.is_empty());
        match *words {
            [] => Some(false),
            [value] | ["-n", value] => is_set(value),
            ["-z", value] => is_set(value).map(|it| !it),
            _ if words.iter().any(|it| is_unknown(it)) => None,
            ["-f" | "-e" | "-r" | "-s", path] => Some(
                self.files.read(path).is_some()
                    || self.files.is_external(path) && self.files.project.is_none(),
            ),
            ["-d", path] => Some(self.files.has_directory(path)),
            [left, "=" | "==" | "-eq", right] => Some(matches_glob(left, right)),
            [left, "!=" | "-ne", right] => Some(!matches_glob(left, right)),
            [left, "-gt", right] => Some(left.parse::<i64>().ok()? > right.parse().ok()?),
            // The idiom of the Kubernetes documentation for a pod's ordinal.
            [name, "=~", "-([0-9]+)$"] => {
                let ordinal = name.rsplit('-').take(1).collect();
                self.outcome
                    .variables
                    .set_array("BASH_REMATCH", vec![unknown_value("BASH_REMATCH"), ordinal]);
                Some(true)
            }
            _ => None,
        }
    }
}
