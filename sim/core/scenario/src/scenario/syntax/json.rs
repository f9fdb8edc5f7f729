//! Parser for JSON with comments and trailing commas.

use jsonc_parser::ast::{ObjectProp, Value as JsoncValue};
use jsonc_parser::common::Ranged;
use jsonc_parser::errors::{ParseError, ParseErrorKind};
use jsonc_parser::{CollectOptions, ParseOptions, parse_to_ast};
use serde_json::Value;

use super::{
    FORMATS, MAX_DEPTH, MAX_OBJECTS, ScenarioSyntaxError, SyntaxField, SyntaxNode, SyntaxNodeValue,
    parse_number,
};

/// The maximum number of values. A file of the greatest size has fewer `choices`.
const MAX_VALUES: usize = 1_000_000;

pub(super) fn parse(text: &str) -> Result<SyntaxNode, ScenarioSyntaxError> {
    check_counts(text)?;

    let options = ParseOptions {
        allow_missing_commas: false,
        allow_hexadecimal_numbers: false,
        allow_unary_plus_numbers: false,
        allow_bare_decimal_point_numbers: false,
        allow_non_finite_numbers: false,
        ..ParseOptions::default()
    };
    let parsed = parse_to_ast(text, &CollectOptions::default(), &options)
        .map_err(|error| describe(text, &error))?;
    let empty = || ScenarioSyntaxError::new(0, format!("has only comments: {FORMATS}"));
    convert(parsed.value.ok_or_else(empty)?, 0)
}

/// Refuses a text whose tree could exhaust memory. The parser has no limit, so this counts the
/// punctuation beforehand. The little that a scenario has in strings and comments does not matter.
fn check_counts(text: &str) -> Result<(), ScenarioSyntaxError> {
    if let Some((offset, _)) = text.match_indices('{').nth(MAX_OBJECTS) {
        return Err(ScenarioSyntaxError::too_many(
            offset,
            MAX_OBJECTS,
            "objects",
        ));
    }
    if let Some((offset, _)) = text.match_indices([',', '[']).nth(MAX_VALUES) {
        return Err(ScenarioSyntaxError::too_many(offset, MAX_VALUES, "values"));
    }
    Ok(())
}

fn describe(text: &str, error: &ParseError) -> ScenarioSyntaxError {
    let offset = error.range().start;
    let end = text.trim_end().len();
    let kind = error.kind();
    if matches!(kind, ParseErrorKind::NestingDepthExceeded) {
        return ScenarioSyntaxError::too_deep(offset);
    }

    let detail = kind.to_string().to_lowercase();
    let is_open = matches!(
        kind,
        ParseErrorKind::UnterminatedArray | ParseErrorKind::UnterminatedObject
    );
    if is_open || serde_json::from_str::<Value>(text).is_err_and(|error| error.is_eof()) {
        let message = format!("the JSON ends too early ({detail}): is the file truncated?");
        return ScenarioSyntaxError::new(end.saturating_sub(1), message);
    }
    ScenarioSyntaxError::new(offset, format!("not JSON: {detail}"))
}

/// Converts the parser's tree, in which `value` is nested `depth` levels deep.
fn convert(value: JsoncValue<'_>, depth: usize) -> Result<SyntaxNode, ScenarioSyntaxError> {
    let offset = value.start();
    if depth > MAX_DEPTH {
        return Err(ScenarioSyntaxError::too_deep(offset));
    }

    let field = |property: ObjectProp<'_>| {
        Ok(SyntaxField {
            offset: property.range.start,
            key: property.name.into_string(),
            value: convert(property.value, depth + 1)?,
        })
    };
    let content = match value {
        JsoncValue::NullKeyword(_) => SyntaxNodeValue::Scalar(Value::Null),
        JsoncValue::BooleanLit(literal) => SyntaxNodeValue::Scalar(literal.value.into()),
        JsoncValue::StringLit(literal) => SyntaxNodeValue::Scalar(literal.value.into()),
        JsoncValue::NumberLit(literal) => SyntaxNodeValue::Scalar(
            parse_number(literal.value)
                .ok_or_else(|| ScenarioSyntaxError::new(offset, "not JSON: invalid number"))?,
        ),
        JsoncValue::Array(array) => {
            let items = array
                .elements
                .into_iter()
                .map(|item| convert(item, depth + 1));
            SyntaxNodeValue::List(items.collect::<Result<_, _>>()?)
        }
        JsoncValue::Object(object) => {
            let fields = object.properties.into_iter().map(field);
            SyntaxNodeValue::Object(fields.collect::<Result<_, ScenarioSyntaxError>>()?)
        }
    };

    Ok(SyntaxNode {
        offset,
        content,
        tag: None,
    })
}
