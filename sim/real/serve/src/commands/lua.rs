//! A parser for the subset of Lua that trivial scripts need: command calls and a return value.

use crate::resp::Arg;

/// The nesting limit for tables and calls.
const MAX_DEPTH: u32 = 16;
const MAX_SCRIPT_BYTES: usize = 4 << 10;

#[derive(Debug)]
pub(super) enum LuaExpression {
    Nil,
    Boolean(bool),
    Integer(i64),
    String(Arg),
    /// `KEYS[n]`
    Key(usize),
    /// `ARGV[n]`
    Argument(usize),
    Table(Vec<LuaExpression>),
    /// `server.call(…)`, or `server.pcall(…)` if `protected`.
    Call {
        args: Vec<LuaExpression>,
        protected: bool,
        line: usize,
    },
}

/// Returns a script's calls followed by its return value, or `None` if it is outside the subset.
pub(super) fn parse(source: &[u8]) -> Option<Vec<LuaExpression>> {
    let source = str::from_utf8(source)
        .ok()
        .filter(|text| text.len() <= MAX_SCRIPT_BYTES)?;
    let rest = if source.starts_with("#!lua") {
        source.split_once('\n')?.1
    } else {
        source
    };

    let mut parser = LuaParser { source, rest };
    let mut statements = Vec::new();
    while !parser.eat("return") && !parser.rest.is_empty() {
        let statement = parser.expression(0)?;
        if !matches!(statement, LuaExpression::Call { .. }) {
            return None;
        }
        statements.push(statement);
        parser.eat(";");
    }

    statements.push(if parser.rest.trim().is_empty() {
        LuaExpression::Nil
    } else {
        parser.expression(0)?
    });
    parser.eat(";");
    parser.rest.trim().is_empty().then_some(statements)
}

struct LuaParser<'a> {
    source: &'a str,
    rest: &'a str,
}

impl<'a> LuaParser<'a> {
    /// Skips whitespace, then consumes `token` if it comes next.
    fn eat(&mut self, token: &str) -> bool {
        self.rest = self.rest.trim_start();
        let after = self.rest.strip_prefix(token);
        after.inspect(|after| self.rest = after).is_some()
    }

    /// Consumes the text up to and including `end`, and returns the part before it.
    fn until(&mut self, end: &str) -> Option<&'a str> {
        let inside;
        (inside, self.rest) = self.rest.split_once(end)?;
        Some(inside)
    }

    /// Parses a literal, a table, an element of `KEYS` or `ARGV`, or a command call.
    fn expression(&mut self, depth: u32) -> Option<LuaExpression> {
        if let Some(quote) = ["'", "\""].into_iter().find(|quote| self.eat(quote)) {
            let text = self.until(quote).filter(|text| !text.contains('\\'))?;
            return Some(LuaExpression::String(Arg::new(text)));
        }
        if self.eat("{") {
            return self.list("}", depth).map(LuaExpression::Table);
        }

        let end = self
            .rest
            .find(|c: char| !c.is_ascii_alphanumeric() && !".-".contains(c));
        let (name, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        Some(match name {
            "nil" => LuaExpression::Nil,
            "true" | "false" => LuaExpression::Boolean(name == "true"),
            "KEYS" if self.eat("[") => LuaExpression::Key(self.until("]")?.trim().parse().ok()?),
            "ARGV" if self.eat("[") => {
                LuaExpression::Argument(self.until("]")?.trim().parse().ok()?)
            }
            "redis.call" | "redis.pcall" | "server.call" | "server.pcall" if self.eat("(") => {
                LuaExpression::Call {
                    line: self.source[..self.source.len() - self.rest.len()]
                        .lines()
                        .count(),
                    protected: name.ends_with("pcall"),
                    args: self.list(")", depth)?,
                }
            }
            _ => LuaExpression::Integer(name.parse().ok()?),
        })
    }

    fn list(&mut self, end: &str, depth: u32) -> Option<Vec<LuaExpression>> {
        let mut items = Vec::new();
        while !self.eat(end) {
            if depth == MAX_DEPTH || (!items.is_empty() && !self.eat(",")) {
                return None;
            }
            items.push(self.expression(depth + 1)?);
        }
        Some(items)
    }
}
