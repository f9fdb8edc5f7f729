//! The programs that a script starts: servers, other scripts, and tools without an effect.

use super::{CommandSuccess, OVERHEAD, STANDARD_INPUT, ScriptTracer, ServerInvocation};
use crate::directive::is_name;
use crate::files::containers::files::file_name;
use crate::source::{InputLine, is_listed};
use crate::template::{UNKNOWN_OUTPUT, address_of};

const SERVERS: &str = "valkey-server redis-server valkey-sentinel redis-sentinel \
    redis-stack-server";
const SHELLS: &str = "sh bash ash dash";
/// Programs that succeed, and change nothing that a drill depends on.
const HARMLESS: &str = "apk apt apt-get chgrp chmod chown dos2unix install_packages logger sleep \
    sync ulimit umask";
/// Programs that change nothing, and whose result is a guess unless a filter knows it.
const QUERIES: &str = "base64 basename cat cut date df dig dirname egrep env envsubst expr \
    getent grep head host hostname id ifconfig ls md5sum nproc nslookup pgrep ping printenv \
    ps pwd rev seq sha1sum sha256sum stat tail tr uname wc which whoami yes";
/// The scripts of Bitnami's images that start the server which their variables describe.
const BITNAMI_SCRIPTS: &str =
    "/opt/bitnami/scripts/*/run.sh /opt/bitnami/scripts/*/entrypoint.sh /run.sh /entrypoint.sh";

impl ScriptTracer<'_, '_> {
    /// Follows a command that is not the shell's own. `words` are its arguments.
    pub(super) fn call_program(&mut self, command: &[InputLine], words: &[&str]) -> CommandSuccess {
        let path = &*command[0].text;
        let rest = &command[1..];
        let name = file_name(path);
        if is_listed(name, SERVERS) {
            return self.start_server(command);
        }
        if let Some(script) = self.files.find_program(path) {
            return self.call_script(name, &script.lines(), words);
        }

        let has_background_server = !self.outcome.servers.is_empty();
        match (name, words) {
            _ if is_listed(name, SHELLS) => {
                return self.in_new_shell(name, |tracer| tracer.run_shell(rest, words));
            }
            ("valkey-cli" | "redis-cli" | "redis-trib.rb" | "redis-trib", _) => {
                // A guess may stand for any number of words.
                let mut request = command.to_vec();
                if self.uses_guess {
                    request.push(self.place.with_text(UNKNOWN_OUTPUT));
                }
                self.outcome.requests.push(request);
                return self.print_guess();
            }
            ("sleep", ["infinity"]) | ("tail", ["-f" | "-F", ..]) => self.block_forever(),
            ("wait", _) if has_background_server => self.block_forever(),
            // These wrappers only start the rest of the command.
            ("nohup" | "tini" | "dumb-init" | "--" | "env", [first, ..])
                if !first.contains('=') =>
            {
                return self.call(rest);
            }
            ("gosu" | "su-exec" | "timeout", [first, _, ..]) if !first.starts_with('-') => {
                return self.call(&rest[1..]);
            }
            ("timeout", ["-s", _, _, _, ..]) => return self.call(&rest[3..]),
            // The official entry point starts a server if given an option or a `.conf` file.
            ("docker-entrypoint.sh", [first, ..])
                if first.starts_with('-') || first.ends_with(".conf") =>
            {
                return self
                    .start_server(&[&[self.place.with_text("valkey-server")], rest].concat());
            }
            ("docker-entrypoint.sh", [_, ..]) => return self.call(rest),
            ("hostname", [] | ["-s"])
            | ("cat", ["/etc/hostname" | "/proc/sys/kernel/hostname"]) => {
                self.print(&format!("{}\n", self.files.host_name))
            }
            ("hostname", ["-f" | "--fqdn"]) => {
                self.print(&format!("{}\n", self.files.full_host_name))
            }
            ("hostname", ["-i" | "-I"]) => self.print(&(address_of(&self.files.host_name) + "\n")),
            ("getent", ["hosts", host]) => self.print(&format!("{} {host}\n", address_of(host))),
            ("sysctl", _) if !words.iter().any(|word| word.contains("ipv4")) => {}
            _ if is_listed(name, HARMLESS) => {}
            _ => return self.call_tool(name, command, words),
        }
        Some(true)
    }

    /// Follows the script `name`, if its first line names a shell or no interpreter.
    fn call_script(&mut self, name: &str, script: &[InputLine], words: &[&str]) -> CommandSuccess {
        let interpreter = script
            .first()
            .and_then(|line| line.text.strip_prefix("#!"))
            .unwrap_or("sh");
        let Some(shell) = interpreter
            .split([' ', '/'])
            .find(|word| is_listed(word, SHELLS))
        else {
            return self.reject(name);
        };

        let options: Vec<&str> = interpreter
            .split(' ')
            .filter(|word| word.starts_with('-'))
            .collect();
        self.in_new_shell(shell, |tracer| {
            tracer.set_options(&options);
            tracer.set_arguments(words);
            tracer.run_script(script)
        })
    }

    /// Follows a file command or a filter. Of a tool that only prints, the output is a guess.
    fn call_tool(&mut self, name: &str, command: &[InputLine], words: &[&str]) -> CommandSuccess {
        if let Some(success) = self
            .change_files(name, words)
            .or_else(|| self.filter(name, words))
        {
            return if self.uses_guess { None } else { Some(success) };
        }

        let is_query = match name {
            "awk" => !words
                .iter()
                .any(|word| word.contains(['>', '|']) || word.contains("system") || *word == "-i"),
            "nc" => words.iter().any(|word| is_listed(word, "-*z*")),
            "env" => words.is_empty(),
            _ => is_listed(name, QUERIES),
        };
        if is_query {
            self.print_guess()
        } else {
            self.call_unknown(command)
        }
    }

    /// Stands for a command that may change anything.
    pub(super) fn reject(&mut self, program: &str) -> CommandSuccess {
        // A stray word may be a password, so only the name of a file or a short word is shown.
        let name = file_name(program);
        let is_shown =
            is_name(name) && (name != program || name.ends_with(".sh") || name.len() <= 5);
        self.doubt(&if is_shown {
            format!("has a call of `{name}` that Rebound does not follow")
        } else {
            "has a command that Rebound does not follow".to_owned()
        });
        self.print_guess()
    }

    fn call_unknown(&mut self, command: &[InputLine]) -> CommandSuccess {
        let path = &command[0].text;

        if self.files.image.is_bitnami && is_listed(path, BITNAMI_SCRIPTS) {
            self.outcome.image_script = Some((command.to_vec(), self.shell.variables.clone()));
            self.uses_guess |= self
                .shell
                .variables
                .values
                .values()
                .any(|variable| variable.is_exported && variable.is_guess);
            self.require_certainty();
        } else {
            self.reject(path);
        }
        // The best guess for a wrapper is that it starts the server that it is given.
        let server = command
            .iter()
            .position(|word| is_listed(file_name(&word.text), SERVERS))?;
        self.start_server(&command[server..])
    }

    fn in_new_shell(
        &mut self,
        name: &str,
        run: impl FnOnce(&mut Self) -> CommandSuccess,
    ) -> CommandSuccess {
        self.in_subshell(|tracer| {
            let shell = &mut tracer.shell;
            shell
                .variables
                .values
                .retain(|_, variable| variable.is_exported);
            shell.functions.clear();
            shell.options.clear();
            shell.is_in_condition = false;
            shell.is_dash = name == "dash" || name == "sh" && tracer.files.image.has_dash();
            shell.parent_shells += 1;
            run(tracer)
        })
    }

    /// Follows the arguments of `sh`, whose texts are `words`.
    fn run_shell(&mut self, arguments: &[InputLine], words: &[&str]) -> CommandSuccess {
        let words = self.set_options(words);
        let operands = &arguments[arguments.len() - words.len()..];

        // With `-s`, the script comes from standard input, and every operand is an argument.
        let source = if self.shell.options.contains('s') {
            None
        } else {
            operands.first()
        };
        let (script, skipped) = match source {
            Some(script) if self.shell.options.contains('c') => {
                // Bash and BusyBox replace themselves with the last command. Debian's Dash does not.
                self.shell.parent_shells -= usize::from(!self.shell.is_dash);
                // The script and `$0` precede the arguments.
                (script.place.with_lines(&script.text), 2)
            }
            Some(path) => match self.files.read_or_find(&path.text) {
                Some(script) => (script.lines(), 1),
                None => return self.call_unknown(operands),
            },
            None if self.input.text.iter().next().is_none() && !self.outcome.servers.is_empty() => {
                // An interactive shell keeps the container running.
                self.block_forever();
                return None;
            }
            None => (self.take_input().lines(), 0),
        };

        if self.uses_guess {
            self.require_certainty();
        }
        self.set_arguments(words.get(skipped..).unwrap_or_default());
        self.run_script(&script)
    }

    /// Records a server's command, with the files as it finds them. Unless the server becomes a
    /// daemon, the command never returns.
    fn start_server(&mut self, command: &[InputLine]) -> CommandSuccess {
        let has = |command: &[InputLine], options| {
            command.iter().any(|word| is_listed(&word.text, options))
        };
        if has(command, "--version -v") {
            return self.print_guess();
        }

        let input = self.take_input();
        self.require_certainty();
        // The copy of all files below counts towards the limit of work.
        if !self.spend(OVERHEAD * OVERHEAD * (self.files.contents.len() + 1)) {
            return None;
        }

        let mut files = self.files.clone();
        files.write(STANDARD_INPUT, input);
        let is_daemon = self.daemonizes(command);
        let is_background = is_daemon || self.shell.is_in_background;
        let server = ServerInvocation {
            command: command.to_vec(),
            files,
            is_background,
            is_below_shell: is_background || self.shell.parent_shells > 0,
        };

        // Only guessed branches start a second server in the foreground. That of a replica is the
        // better guess, because the first pod becomes the primary anyway.
        let earlier = self
            .outcome
            .servers
            .pop_if(|earlier| !earlier.is_background);
        self.outcome.servers.push(
            earlier
                .filter(|earlier| has(&earlier.command, "--replicaof --slaveof"))
                .unwrap_or(server),
        );

        if !is_daemon {
            self.block_forever();
        }
        Some(true)
    }

    fn daemonizes(&self, command: &[InputLine]) -> bool {
        let file = command
            .get(1)
            .and_then(|path| self.files.read(&path.text))
            .unwrap_or_default();
        let options =
            itertools::join(command.iter().map(|word| &word.text), " ").replace(" --", "\n");
        let settings = file.concat() + "\n" + &options;
        let last = settings
            .lines()
            .rev()
            .find_map(|line| line.trim_ascii().strip_prefix("daemonize "));
        last.is_some_and(|value| value.contains("yes"))
    }
}
