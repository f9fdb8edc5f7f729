//! The parser of shell scripts. Words keep their quotes and variables.

use std::cell::OnceCell;
use std::rc::Rc;

use crate::source::{InputLine, InputPlace, join_lines};

const REDIRECTIONS: [&str; 9] = ["<<<", "<<-", "<<", "<", ">&", "&>>", "&>", ">>", ">"];
const CLOSERS: [&str; 8] = ["then", "elif", "else", "fi", "do", "done", "esac", "}"];
const OPERATORS: &str = ";&|<>()";
const MAX_NESTING: usize = 24;
/// The parser resumes on the next line after an error, at most this often.
const MAX_ERRORS: usize = 50;

/// Pipelines that `&&` and `||` join.
pub struct ShellStatement {
    pub pipelines: Vec<ShellPipeline>,
    pub is_background: bool,
}

pub struct ShellPipeline {
    /// Whether it runs after a success or after a failure. The first one always runs.
    pub runs_after: bool,
    pub is_negated: bool,
    pub commands: Vec<ShellCommand>,
}

pub struct ShellCommand {
    pub place: InputPlace,
    pub form: ShellForm,
    pub redirections: Vec<ShellRedirection>,
}

pub enum ShellForm {
    Simple(Vec<String>),
    /// The words between `[[` and `]]`.
    Test(Vec<String>),
    Arithmetic(String),
    Group(Vec<ShellStatement>),
    Subshell(Vec<ShellStatement>),
    /// Conditions with their branches. That of `else` is empty.
    If(Vec<(Vec<ShellStatement>, Vec<ShellStatement>)>),
    Case(String, Vec<(Vec<String>, Vec<ShellStatement>)>),
    For(String, Vec<String>, Vec<ShellStatement>),
    /// `while` or `until`.
    Loop {
        continues_on: bool,
        condition: Vec<ShellStatement>,
        body: Vec<ShellStatement>,
    },
    Function(String, Rc<ShellCommand>),
}

pub struct ShellRedirection {
    pub descriptor: Option<char>,
    pub operator: &'static str,
    pub target: String,
    /// The parser reaches these lines only after the command's own line has ended.
    pub here_document: Rc<OnceCell<Vec<InputLine>>>,
}

/// Returns the statements of a script, and the place of each that is outside the subset.
pub fn parse(lines: &[InputLine]) -> Vec<Result<ShellStatement, InputPlace>> {
    let text = join_lines(lines) + "\n";
    let mut parser = ShellParser {
        rest: &text,
        lines,
        line_ends: text
            .match_indices('\n')
            .map(|(at, _)| text.len() - at)
            .collect(),
        open_documents: Vec::new(),
        depth: 0,
    };

    let mut statements = Vec::new();
    let mut errors = 0;
    parser.skip_lines();
    while !parser.rest.is_empty() && errors < MAX_ERRORS {
        let start = parser.rest;
        let place = parser.place();
        let statement = parser.parse_statement();
        if statement.is_none() {
            // Start afresh on the line after the one where the statement began.
            parser.rest = start.split_once('\n').unwrap_or_default().1;
            parser.open_documents.clear();
            parser.depth = 0;
            errors += 1;
        }
        statements.push(statement.ok_or(place));
        parser.skip_lines();
    }
    statements
}

struct ShellParser<'t> {
    rest: &'t str,
    lines: &'t [InputLine],
    /// The distance of each line's end from the end of the text.
    line_ends: Vec<usize>,
    open_documents: Vec<ShellRedirection>,
    depth: usize,
}

impl<'t> ShellParser<'t> {
    fn place(&self) -> InputPlace {
        let index = self.line_ends.partition_point(|end| *end > self.rest.len());
        self.lines
            .get(index)
            .map(|line| line.place.clone())
            .unwrap_or_default()
    }

    fn skip_blanks(&mut self) {
        while let Some(rest) = self
            .rest
            .strip_prefix([' ', '\t'])
            .or(self.rest.strip_prefix("\\\n"))
        {
            self.rest = rest;
        }
        if self.rest.starts_with('#') {
            self.rest = self.rest.trim_start_matches(|char| char != '\n');
        }
    }

    fn skip_lines(&mut self) {
        while self.accept("\n") {
            for open in std::mem::take(&mut self.open_documents) {
                let end = open.target.replace(['"', '\'', '\\'], "");
                let mut lines = Vec::new();
                while let Some((mut line, rest)) = self.rest.split_once('\n') {
                    let place = self.place();
                    self.rest = rest;
                    if open.operator == "<<-" {
                        line = line.trim_start_matches('\t');
                    }
                    if line == end {
                        break;
                    }
                    lines.push(place.with_text(format!("{line}\n")));
                }
                open.here_document.get_or_init(|| lines);
            }
        }
    }

    fn is_at(&mut self, operator: &str) -> bool {
        self.skip_blanks();
        self.rest.starts_with(operator)
    }

    fn accept(&mut self, operator: &str) -> bool {
        let is_there = self.is_at(operator);
        if is_there {
            self.rest = &self.rest[operator.len()..];
        }
        is_there
    }

    fn peek_word(&mut self) -> &'t str {
        self.skip_blanks();
        split_word(self.rest, OPERATORS).0
    }

    fn accept_keyword(&mut self, keyword: &str) -> bool {
        self.peek_word() == keyword && self.accept(keyword)
    }

    fn take_word(&mut self) -> Option<String> {
        let word = self.peek_word();
        // Only an unclosed quotation swallows the final line end.
        (!word.is_empty() && word != self.rest && self.accept(word)).then(|| word.to_owned())
    }

    fn parse_list(&mut self) -> Option<Vec<ShellStatement>> {
        let mut statements = Vec::new();
        self.skip_lines();
        while !(self.is_at(")") || self.is_at(";;") || CLOSERS.contains(&self.peek_word())) {
            statements.push(self.parse_statement()?);
            self.skip_lines();
        }
        Some(statements)
    }

    fn parse_until(&mut self, closer: &str) -> Option<Vec<ShellStatement>> {
        let statements = self.parse_list()?;
        self.accept(closer).then_some(statements)
    }

    /// Parses pipelines that `&&` or `||` join, and the `&`, `;` or other token that ends them.
    fn parse_statement(&mut self) -> Option<ShellStatement> {
        let mut pipelines = Vec::new();
        let mut runs_after = true;
        loop {
            let is_negated = self.accept_keyword("!");
            let mut commands = vec![self.parse_command()?];
            while !self.is_at("||") && self.accept("|") {
                self.skip_lines();
                commands.push(self.parse_command()?);
            }
            pipelines.push(ShellPipeline {
                runs_after,
                is_negated,
                commands,
            });
            runs_after = self.accept("&&");
            if !runs_after && !self.accept("||") {
                break;
            }
            self.skip_lines();
        }

        let is_background = self.accept("&");
        let has_ended = is_background
            || self.is_at(";;")
            || self.accept(";")
            || self.is_at("\n")
            || self.is_at(")")
            || CLOSERS.contains(&self.peek_word());
        has_ended.then_some(ShellStatement {
            pipelines,
            is_background,
        })
    }

    /// Parses a simple command, a compound one or a function's definition, with its redirections.
    fn parse_command(&mut self) -> Option<ShellCommand> {
        self.depth += 1;
        if self.depth > MAX_NESTING || CLOSERS.contains(&self.peek_word()) {
            return None;
        }

        let place = self.place();
        let mut form = self.parse_form()?;
        let mut redirections = Vec::new();
        loop {
            if let Some(redirection) = self.parse_redirection() {
                redirections.push(redirection);
            } else if let ShellForm::Simple(words) = &mut form
                && let Some(word) = self.take_word()
            {
                words.push(word);
            } else {
                break;
            }
        }

        if let ShellForm::Simple(words) = &form {
            match &words[..] {
                [] if redirections.is_empty() => return None,
                [name] if self.is_at("(") => form = self.parse_function(name.clone())?,
                _ => {}
            }
        }

        self.depth -= 1;
        Some(ShellCommand {
            place,
            form,
            redirections,
        })
    }

    /// Parses a compound command. The words of a simple one are left to the caller.
    fn parse_form(&mut self) -> Option<ShellForm> {
        let continues_on = self.accept_keyword("while");
        Some(if continues_on || self.accept_keyword("until") {
            ShellForm::Loop {
                continues_on,
                condition: self.parse_until("do")?,
                body: self.parse_until("done")?,
            }
        } else if self.accept("((") {
            let (expression, rest) = self.rest.split_once("))")?;
            self.rest = rest;
            ShellForm::Arithmetic(expression.to_owned())
        } else if self.accept("(") {
            ShellForm::Subshell(self.parse_until(")")?)
        } else if self.accept_keyword("{") {
            ShellForm::Group(self.parse_until("}")?)
        } else if self.accept_keyword("[[") {
            self.parse_test()?
        } else if self.accept_keyword("if") {
            self.parse_if()?
        } else if self.accept_keyword("case") {
            self.parse_case()?
        } else if self.accept_keyword("for") {
            self.parse_for()?
        } else if self.accept_keyword("function") {
            let name = self.take_word()?;
            self.parse_function(name)?
        } else {
            ShellForm::Simple(Vec::new())
        })
    }

    fn parse_function(&mut self, name: String) -> Option<ShellForm> {
        if self.accept("(") && !self.accept(")") {
            return None;
        }
        self.skip_lines();
        Some(ShellForm::Function(name, Rc::new(self.parse_command()?)))
    }

    fn parse_test(&mut self) -> Option<ShellForm> {
        let mut words = Vec::new();
        while !self.accept("]]") {
            let (word, rest) =
                Some(split_word(self.rest, "")).filter(|(_, rest)| !rest.is_empty())?;
            words.push(word.to_owned());
            self.rest = rest;
            self.skip_lines();
        }
        Some(ShellForm::Test(words))
    }

    fn parse_if(&mut self) -> Option<ShellForm> {
        let mut branches = Vec::new();
        while branches.is_empty() || self.accept_keyword("elif") {
            branches.push((self.parse_until("then")?, self.parse_list()?));
        }
        if self.accept_keyword("else") {
            branches.push((Vec::new(), self.parse_list()?));
        }
        self.accept_keyword("fi").then_some(ShellForm::If(branches))
    }

    fn parse_case(&mut self) -> Option<ShellForm> {
        let subject = self.take_word()?;
        if !self.accept_keyword("in") {
            return None;
        }

        let mut branches = Vec::new();
        self.skip_lines();
        while !self.accept_keyword("esac") {
            self.accept("(");
            let mut patterns = vec![self.take_word()?];
            while self.accept("|") {
                patterns.push(self.take_word()?);
            }
            if !self.accept(")") {
                return None;
            }
            branches.push((patterns, self.parse_list()?));
            self.accept(";;");
            self.skip_lines();
        }
        Some(ShellForm::Case(subject, branches))
    }

    fn parse_for(&mut self) -> Option<ShellForm> {
        let name = self.take_word()?;
        if !self.accept_keyword("in") {
            return None;
        }
        let words = std::iter::from_fn(|| self.take_word()).collect();
        self.accept(";");
        self.parse_until("do")?;
        Some(ShellForm::For(name, words, self.parse_until("done")?))
    }

    fn parse_redirection(&mut self) -> Option<ShellRedirection> {
        self.skip_blanks();
        let descriptor = self.rest.chars().next().filter(char::is_ascii_digit);
        let rest = &self.rest[usize::from(descriptor.is_some())..];
        let operator = REDIRECTIONS
            .into_iter()
            .find(|operator| rest.starts_with(operator))?;
        let (target, rest) = split_word(
            rest[operator.len()..].trim_start_matches([' ', '\t']),
            OPERATORS,
        );
        if target.is_empty() {
            return None;
        }
        self.rest = rest;
        let document = Rc::default();
        let redirection = || ShellRedirection {
            descriptor,
            operator,
            target: target.to_owned(),
            here_document: Rc::clone(&document),
        };
        if matches!(operator, "<<" | "<<-") {
            self.open_documents.push(redirection());
        }
        Some(redirection())
    }
}

/// Splits `text` at the first space or one of `operators` that is outside quotes and brackets.
pub(crate) fn split_word<'t>(text: &'t str, operators: &str) -> (&'t str, &'t str) {
    let mut rest = text;
    while rest.starts_with(|c| !" \t\n".contains(c) && !operators.contains(c)) {
        rest = &rest[unit_length(rest)..];
    }
    text.split_at(text.len() - rest.len())
}

/// Returns the length of the character, escape, quotation, substitution or array that starts `text`.
pub(crate) fn unit_length(text: &str) -> usize {
    let mut closers = Vec::new();
    let mut chars = text.char_indices().peekable();
    while let Some((_, char)) = chars.next() {
        let inside = closers.last().copied();
        match char {
            _ if inside == Some(char) => {
                closers.pop();
            }
            _ if inside == Some('\'') => {}
            '\\' => {
                chars.next();
            }
            '$' if chars.next_if(|(_, next)| *next == '{').is_some() => closers.push('}'),
            '$' if chars.next_if(|(_, next)| *next == '(').is_some() => closers.push(')'),
            '=' if inside.is_none() && chars.next_if(|(_, next)| *next == '(').is_some() => {
                closers.push(')')
            }
            '(' if inside == Some(')') => closers.push(')'),
            '\'' if inside != Some('"') => closers.push(char),
            '"' | '`' => closers.push(char),
            _ => {}
        }
        if closers.is_empty() {
            break;
        }
    }
    chars.peek().map_or(text.len(), |(at, _)| *at)
}

/// Splits a command line and removes its quotes, without expanding anything, as Compose does.
pub fn split_words(line: &str) -> Vec<String> {
    let words = shell_words::split(line);
    words.unwrap_or_else(|_| line.split_ascii_whitespace().map(str::to_owned).collect())
}
