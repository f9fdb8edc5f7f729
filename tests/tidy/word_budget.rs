//! Checks that the manual stays within its word budget.

use crate::repository::manual;

/// Words are counted as `wc -w` counts them, so code and the bars of tables count too.
const MAX_WORDS: usize = 55_000;

#[test]
fn the_manual_is_within_its_word_budget() {
    let pages = manual();
    let words = pages.iter().flat_map(|page| page.text.split_whitespace());
    let words = words.count();
    assert!(
        words <= MAX_WORDS,
        "README.md and docs/ have {words} words, and the budget is {MAX_WORDS}; \
         cut a topic that nobody needs before you shorten a sentence"
    );
}
