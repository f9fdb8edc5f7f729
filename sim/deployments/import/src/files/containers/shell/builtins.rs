//! Simple commands: assignments, functions and the shell's own commands.

use super::arithmetic::parse_decimal;
use super::flow::ShellJump;
use super::syntax::{ShellCommand, ShellRedirection, split_word};
use super::{CommandSuccess, ScriptTracer, split_options};
use crate::source::InputLine;
use crate::template::leading_identifier;

/// Returns the name, whether the operator is `+=`, and the value.
fn split_assignment(word: &str) -> Option<(&str, bool, &str)> {
    let name = leading_identifier(word);
    let (operator, value) = word[name.len()..].split_once('=')?;
    (!name.is_empty() && matches!(operator, "" | "+")).then_some((name, operator == "+", value))
}

impl ScriptTracer<'_, '_> {
    /// Follows a simple command: leading assignments, a command with its arguments, or both.
    pub(super) fn run_simple(
        &mut self,
        words: &[String],
        redirections: &[ShellRedirection],
    ) -> CommandSuccess {
        let assignment_count = words
            .iter()
            .map_while(|word| split_assignment(word))
            .count();
        let (assignments, words) = words.split_at(assignment_count);
        match words.first().map(String::as_str) {
            None => {
                for word in assignments {
                    self.assign(word);
                }
                // Without a command, the status is that of the last command substitution.
                let substitutes = assignments
                    .iter()
                    .any(|word| word.replace("$((", "").contains("$(") || word.contains('`'));
                return self.redirect(redirections, |tracer| {
                    if substitutes {
                        tracer.shell.last_success
                    } else {
                        Some(true)
                    }
                });
            }
            Some(keyword @ ("export" | "local" | "readonly" | "declare")) => {
                for word in &words[1..] {
                    self.declare(keyword, word);
                }
                return Some(true);
            }
            Some(_) => {}
        }

        let mut command = Vec::new();
        for word in words {
            let is_program = command.is_empty();
            let fields = self.expand(word);
            // If the program's name is a guess, the command could have any effect.
            if is_program && self.uses_guess {
                self.require_certainty();
            }
            command.extend(fields.into_iter().map(|field| self.place.with_text(field)));
        }

        // The assignments hold only for this command.
        let mut saved = Vec::new();
        for word in assignments {
            saved.push(self.shell.variables.save(leading_identifier(word)));
            self.declare("export", word);
        }
        let success = self.redirect(redirections, |tracer| tracer.call(&command));
        self.shell.variables.restore(saved);
        success
    }

    fn assign(&mut self, word: &str) {
        let Some((name, appends, value)) = split_assignment(word) else {
            return;
        };
        let mut items = if appends {
            self.look_up(name)
        } else {
            Vec::new()
        };
        if let Some(mut list) = value
            .strip_prefix('(')
            .and_then(|list| list.strip_suffix(')'))
        {
            self.require_bash();
            while !list.is_empty() {
                let item;
                (item, list) = split_word(list.trim_ascii_start(), "");
                self.uses_guess |= item.starts_with('#');
                items.extend(self.expand(item));
            }
        } else {
            // A plain assignment changes only the first item of an array.
            self.uses_guess |= self.shell.variables.array(name).len() > 1;
            items = vec![items.concat() + &self.expand_unsplit(value)];
        }
        self.set_variable(name, items);
    }

    /// Follows one argument of `export`, `local`, `readonly` or `declare`: a name, an assignment or
    /// an option.
    fn declare(&mut self, keyword: &str, word: &str) {
        let name = leading_identifier(word);
        if name != word && split_assignment(word).is_none() {
            if !matches!(word, "-r" | "-a") {
                self.reject(keyword);
            }
            return;
        }

        // A local variable shadows the outer one, which is saved only the first time.
        if matches!(keyword, "local" | "declare")
            && !self
                .shell
                .shadowed
                .iter()
                .any(|(shadowed, _)| shadowed == name)
        {
            let (name, mut outer) = self.shell.variables.save(name);
            if self.may_be_skipped() {
                outer.get_or_insert_default().is_guess = true;
            }
            if name == word {
                self.set_variable(&name, Vec::new());
            }
            self.shell.shadowed.push((name, outer));
        }

        self.assign(word);
        let may_be_skipped = self.may_be_skipped();
        let variable = self.shell.variables.entry(name);
        variable.is_exported |= keyword == "export";
        variable.is_guess |= may_be_skipped;
    }

    /// Follows one expanded command.
    pub(super) fn call(&mut self, command: &[InputLine]) -> CommandSuccess {
        let Some((program, rest)) = command.split_first() else {
            return Some(true);
        };
        let words: Vec<&str> = rest.iter().map(|word| &*word.text).collect();
        if let Some((body, is_guess)) = self.shell.functions.get(&program.text).cloned() {
            let run = |tracer: &mut Self| tracer.call_function(&body, &words);
            return if is_guess {
                self.doubt("makes decisions at run time");
                self.run_guessed(run)
            } else {
                run(self)
            };
        }

        match (&*program.text, &words[..]) {
            ("[", [terms @ .., "]"]) | ("test", terms) => return self.test(terms),
            ("false", _) => return Some(false),
            ("true" | ":", _) => {}
            ("break", []) => self.shell.jump = Some(ShellJump::Break),
            ("continue", []) => self.shell.jump = Some(ShellJump::Continue),
            (name @ ("exit" | "return"), code) => {
                self.shell.jump = Some(if name == "exit" {
                    ShellJump::Exit
                } else {
                    ShellJump::Return
                });
                return code.first().map_or(self.shell.last_success, |code| {
                    (!self.uses_guess).then_some(*code == "0")
                });
            }
            ("exec", [_, ..]) => {
                // The program replaces this shell, which is therefore not one of its parents.
                let parents = self.shell.parent_shells;
                self.shell.parent_shells = parents.saturating_sub(1);
                let success = self.nested(|tracer| tracer.call(rest));
                self.shell.parent_shells = parents;
                self.shell.jump = Some(ShellJump::Exit);
                return success;
            }
            ("eval", _) => {
                self.require_certainty();
                return self.run_script(&self.place.with_lines(&words.join(" ")));
            }
            ("." | "source", [path]) => {
                let Some(script) = self.files.read(path) else {
                    return self.reject(path);
                };
                return self.until_jump(ShellJump::Return, |tracer| {
                    tracer.run_script(&script.lines())
                });
            }
            ("cd", [directory]) if *directory != "-" => {
                self.require_certainty();
                self.files.working_directory = self.files.absolute(directory);
            }
            ("set", _) => {
                self.require_certainty();
                let arguments = self.set_options(&words);
                if !arguments.is_empty() || words.contains(&"--") {
                    self.set_arguments(arguments);
                }
            }
            ("shift", []) => {
                let arguments = self.look_up("@");
                self.set_variable("@", arguments.iter().skip(1).cloned().collect());
                return (!self.uses_guess).then_some(!arguments.is_empty());
            }
            ("unset", names) if split_options(names, "").is_some() => {
                for name in names {
                    self.set_variable(name, Vec::new());
                    // If the real shell may skip this `unset`, the variable may still be exported.
                    self.shell.variables.entry(name).is_exported = self.may_be_skipped();
                }
            }
            ("trap", _) => self.outcome.has_trap = true,
            ("echo", _) => self.echo(&words),
            ("printf", [format, values @ ..]) if !format.starts_with('-') => {
                return self
                    .print_formatted(format, values)
                    .or_else(|| self.print_guess());
            }
            _ => return self.nested(|tracer| tracer.call_program(command, &words)),
        }
        Some(true)
    }

    pub(super) fn set_arguments(&mut self, arguments: &[&str]) {
        self.shell.variables.values.remove("@");
        self.set_variable("@", arguments.iter().map(|&word| word.to_owned()).collect());
    }

    fn call_function(&mut self, body: &ShellCommand, arguments: &[&str]) -> CommandSuccess {
        let outer = std::mem::replace(
            &mut self.shell.shadowed,
            vec![self.shell.variables.save("@")],
        );
        self.set_arguments(arguments);
        let success = self.until_jump(ShellJump::Return, |tracer| tracer.run_command(body));
        let shadowed = std::mem::replace(&mut self.shell.shadowed, outer);
        self.shell.variables.restore(shadowed);
        success
    }

    /// Applies the options of `set` or of a shell, and returns the words after them.
    pub(super) fn set_options<'a, 'w>(&mut self, mut words: &'a [&'w str]) -> &'a [&'w str] {
        while let Some((sign @ ("-" | "+"), letters)) =
            words.first().and_then(|word| word.split_at_checked(1))
        {
            words = &words[1..];
            if letters == "-" {
                break;
            }
            for mut letter in letters.chars() {
                if letter == 'o' {
                    letter = match words.split_off_first().copied() {
                        Some("errexit") => 'e',
                        Some("nounset") => 'u',
                        Some("pipefail") => 'p',
                        Some("xtrace") => 'x',
                        _ => letter,
                    };
                }
                if !"acelmpsuvxE".contains(letter) {
                    self.doubt("sets a shell option that Rebound does not follow");
                }
                self.shell.options.retain(|own| own != letter);
                self.shell.options.extend((sign == "-").then_some(letter));
            }
        }
        words
    }

    fn echo(&mut self, words: &[&str]) {
        let is_option = |word: &&&str| matches!(**word, "-n" | "-e" | "-ne" | "-en" | "-E");
        let (options, words) = words.split_at(words.iter().take_while(is_option).count());
        let options = options.concat();
        let mut text = words.join(" ");

        // Dash prints `-e`, and always replaces escapes.
        self.uses_guess |= options.contains('E') || (self.shell.is_dash && options.contains('e'));
        if options.contains('e') || self.shell.is_dash {
            text = self.unescape(&text);
        }
        self.print(&(text + if options.contains('n') { "" } else { "\n" }));
    }

    fn print_formatted(&mut self, format: &str, mut values: &[&str]) -> CommandSuccess {
        let format = self.unescape(format);
        loop {
            let mut pieces = format.split('%');
            let mut text = pieces.next()?.to_owned();
            for piece in pieces {
                let value = values.split_off_first().copied().unwrap_or_default();
                text += value;
                text += piece
                    .strip_prefix('s')
                    .or(parse_decimal(value).and(piece.strip_prefix('d')))?;
            }
            self.print(&text);
            if values.is_empty() || !format.contains('%') || !self.spend(0) {
                return Some(true);
            }
        }
    }
}
