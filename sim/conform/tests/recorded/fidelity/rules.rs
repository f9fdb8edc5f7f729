//! Parses the rule tables of `docs/appendix/server-model.md`.

/// A row of a rule table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// The rule's text, which is its key in `confirmed.json`.
    pub text: String,
    /// The letters of the Evidence column.
    pub evidence: String,
}

const HEADER: &str = "| Rule | Source | Evidence | Simplification |";

/// Returns the page's rules, in order.
pub fn of(page: &str) -> Vec<Rule> {
    let tables = page.split("\n\n").filter(|block| block.starts_with(HEADER));
    tables
        .flat_map(|table| table.lines().skip(2))
        .map(
            |row| match row.split('|').map(str::trim).collect::<Vec<_>>()[..] {
                ["", text, _, evidence, _, ""] => Rule {
                    text: text.to_owned(),
                    evidence: evidence.to_owned(),
                },
                _ => panic!("expected four cells: {row}"),
            },
        )
        .collect()
}

#[test]
fn only_rows_of_rule_tables_are_rules() {
    let page = format!(
        "## Turns\n\n{HEADER}\n|---|---|---|---|\n| Say `+OK` | f, a.c:1 | RT | |\n\n\
         | a | b |\n|---|---|\n| no | rule |\n"
    );
    let [rule] = of(&page).try_into().expect("one rule");
    assert_eq!((&*rule.text, &*rule.evidence), ("Say `+OK`", "RT"));
}
