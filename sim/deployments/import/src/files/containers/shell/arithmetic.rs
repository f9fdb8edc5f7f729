//! Shell arithmetic on decimal integers, without assignments.

use super::ScriptTracer;
use crate::template::leading_identifier;

/// The binary operators, from the loosest to the tightest.
const PRECEDENCE: [&[&str]; 4] = [
    &["==", "!="],
    &["<=", ">=", "<", ">"],
    &["+", "-"],
    &["*", "/", "%"],
];

impl ScriptTracer<'_, '_> {
    pub(super) fn calculate(&mut self, expression: &str) -> Option<i64> {
        let text = self.expand_document(expression);
        let mut rest = text.as_str();
        if let Some(value) = self.calculate_level(&mut rest, 0)
            && rest.trim().is_empty()
        {
            return Some(value);
        }

        // The expression may assign to any variable that it names.
        for name in text.split(|char: char| !char.is_ascii_alphanumeric() && char != '_') {
            if name.starts_with(|char: char| !char.is_ascii_digit()) {
                self.shell.variables.entry(name).is_guess = true;
            }
        }
        None
    }

    fn calculate_level(&mut self, rest: &mut &str, level: usize) -> Option<i64> {
        let Some(operators) = PRECEDENCE.get(level) else {
            return self.calculate_operand(rest);
        };
        let mut left = self.calculate_level(rest, level + 1)?;
        while let Some(operator) = operators
            .iter()
            .find(|operator| rest.trim_start().starts_with(**operator))
        {
            *rest = &rest.trim_start()[operator.len()..];
            left = apply_operator(left, operator, self.calculate_level(rest, level + 1)?)?;
        }
        Some(left)
    }

    fn calculate_operand(&mut self, rest: &mut &str) -> Option<i64> {
        *rest = rest.trim_start();
        if let Some(inner) = rest.strip_prefix('(') {
            *rest = inner;
            let value = self.nested(|tracer| tracer.calculate_level(rest, 0));
            *rest = rest.trim_start().strip_prefix(')')?;
            return value;
        }
        let word = leading_identifier(rest);
        *rest = &rest[word.len()..];
        if word.chars().next()?.is_ascii_digit() {
            return parse_decimal(word);
        }
        self.look_up(word)
            .first()
            .map_or(Some(0), |value| parse_decimal(value))
    }
}

/// Parses a number without leading zeros, which would make it octal.
pub(crate) fn parse_decimal(text: &str) -> Option<i64> {
    text.parse()
        .ok()
        .filter(|number: &i64| number.to_string() == text)
}

/// Applies an operator of `$((…))` or `test`.
pub(crate) fn apply_operator(left: i64, operator: &str, right: i64) -> Option<i64> {
    match operator {
        "+" => left.checked_add(right),
        "-" => left.checked_sub(right),
        "*" => left.checked_mul(right),
        "/" => left.checked_div(right),
        "%" => left.checked_rem(right),
        "==" | "-eq" => Some((left == right).into()),
        "!=" | "-ne" => Some((left != right).into()),
        "<" | "-lt" => Some((left < right).into()),
        "<=" | "-le" => Some((left <= right).into()),
        ">" | "-gt" => Some((left > right).into()),
        ">=" | "-ge" => Some((left >= right).into()),
        _ => None,
    }
}
