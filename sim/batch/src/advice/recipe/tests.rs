//! Tests of the recipes' markers, their excerpts and the detection of libraries.

use rebound_engine::Duration;
use rebound_sim::scenario::programs::ProgramDependencies;

use super::source::{MODES, comment, list_in};
use super::*;

const SAMPLE: RecipeFile = RecipeFile {
    name: "sample.py",
    text: "\
# Recipe: sample 1.0
# Limit (cluster): It never
#   recovers.
# --- all
LONGEST_COMMAND_SECONDS = 2
# --- dns, sentinel
client(
    # [connect] Gives up.
    connect=1,
    # [timeout] Closes the
    # connection.
    read=LONGEST_COMMAND_SECONDS + 1,
)
# --- subscriber, dns
ping()
",
};

fn usage(mode: &str) -> RecipeUse {
    RecipeUse {
        mode: mode.to_owned(),
        ..RecipeUse::default()
    }
}

#[test]
fn an_excerpt_has_only_the_programs_mode_and_workloads() {
    let subscriber = |mode| RecipeUse {
        subscribes: true,
        ..usage(mode)
    };

    assert_eq!(
        SAMPLE.excerpt(&subscriber("cluster")),
        "# Recipe: sample 1.0\n# Limit (cluster): It never\n#   recovers.\nLONGEST_COMMAND_SECONDS = 2"
    );
    assert!(SAMPLE.excerpt(&subscriber("dns")).ends_with(")\nping()"));
    assert!(SAMPLE.excerpt(&usage("dns")).ends_with("+ 1,\n)"));
    assert!(!SAMPLE.excerpt(&usage("dns")).contains("recovers"));
}

#[test]
fn a_timeout_exceeds_the_longest_call() {
    let slow = RecipeUse {
        longest_command: Duration::millis(29_500),
        ..usage("dns")
    };
    assert_eq!(
        SAMPLE.quote(&[RecipeTag::Timeout], &slow),
        ["`read=30 + 1`"]
    );

    for recipe in &RECIPES {
        let excerpts = recipe.excerpts(&slow, None);
        assert!(
            excerpts.iter().any(|excerpt| excerpt.text.contains("= 30")),
            "{}",
            recipe.name
        );
    }
}

#[test]
fn a_call_without_a_limit_gets_no_timeout() {
    let endless = RecipeUse {
        blocks_endlessly: true,
        ..usage("dns")
    };

    assert!(SAMPLE.excerpt(&endless).ends_with("    connect=1,\n)"));
    assert!(SAMPLE.quote(&[RecipeTag::Timeout], &endless).is_empty());
}

#[test]
fn an_older_release_gets_no_option_that_harms_it() {
    let recipe = ClientRecipe::named("ioredis").unwrap();
    let excerpt = |version| {
        let usage = RecipeUse {
            has_current_release: recipe.is_current(version),
            ..usage("dns")
        };
        recipe.excerpts(&usage, Some(version)).remove(0)
    };

    assert!(excerpt("6.0.1").text.contains("autoResend"));
    assert!(!excerpt("5.11.1").text.contains("autoResend"));
    assert!(excerpt("5.11.1").notes[0].contains("Upgrade first"));
    assert!(excerpt("5.11.1").notes[1].contains("holds only with `autoResend"));
}

#[test]
fn a_program_that_repeats_no_write_keeps_its_resends() {
    let recipe = ClientRecipe::named("ioredis").unwrap();
    let excerpt = |keeps_resends| {
        let usage = RecipeUse {
            has_current_release: true,
            keeps_resends,
            ..usage("dns")
        };
        recipe.excerpts(&usage, Some("6.2.0")).remove(0)
    };

    assert!(excerpt(false).text.contains("[resend"));
    assert!(!excerpt(true).text.contains("[resend"));
    assert!(excerpt(true).notes.concat().contains("lost-reply"));
}

#[test]
fn each_recipe_has_a_price_and_only_known_markers() {
    for file in RECIPES.iter().flat_map(|recipe| recipe.files) {
        assert!(file.title().contains('.'), "{}", file.name);
        assert!(file.text.contains(" Price: "), "{}", file.name);

        for line in file.text.lines() {
            for tag in list_in(line, "[", ']')
                .into_iter()
                .flat_map(|tags| tags.split(", "))
            {
                assert!(tag.parse::<RecipeTag>().is_ok(), "{}: {line}", file.name);
            }

            let names = list_in(line, "--- ", '\n').or(list_in(line, "Limit (", ')'));
            for name in names.into_iter().flat_map(|names| names.split(", ")) {
                let is_known =
                    MODES.contains(&name) || ["all", "subscriber", "worker"].contains(&name);
                assert!(is_known, "{}: {line}", file.name);
            }
        }
    }
}

#[test]
fn each_excerpt_has_lines_of_its_file_and_balanced_brackets() {
    for file in RECIPES.iter().flat_map(|recipe| recipe.files) {
        for mode in MODES {
            for flags in 0..8 {
                let usage = RecipeUse {
                    subscribes: flags & 1 != 0,
                    pops: flags & 2 != 0,
                    blocks_endlessly: flags & 4 != 0,
                    ..usage(mode)
                };
                let excerpt = file.excerpt(&usage);
                assert!(excerpt.lines().all(|line| file.text.contains(line)));

                let code: String = excerpt
                    .lines()
                    .filter(|line| comment(line).is_none())
                    .collect();
                let opened = code.matches(['(', '{', '[']).count();
                assert_eq!(opened, code.matches([')', '}', ']']).count(), "{excerpt}");
            }
        }
    }
}

#[test]
fn a_library_is_recognised_by_its_name_or_else_by_its_files() {
    let detect = |name: Option<&str>, file: &str| {
        let used = ProgramDependencies {
            libraries: name
                .map(|name| (name.to_owned(), None))
                .into_iter()
                .collect(),
            files: [file.into()].into(),
            ..ProgramDependencies::default()
        };
        ClientRecipe::detect(&used).into_keys().collect::<String>()
    };
    let ioredis = "/app/node_modules/ioredis/built/index.js";

    assert_eq!(detect(Some("redis-py(django-redis_v5)"), ""), "redis-py");
    assert_eq!(detect(Some("Lettuce"), ""), "lettuce");
    assert_eq!(
        detect(Some("Lettuce(spring-data-redis_v4)"), ""),
        "spring-boot"
    );
    assert_eq!(detect(Some("valkey"), ""), "valkey-go");
    assert_eq!(detect(Some("go-redis(,go1.26.8)"), ""), "go-redis");
    assert_eq!(detect(None, ioredis), "ioredis");
    assert_eq!(detect(None, "/node_modules/iovalkey/index.js"), "iovalkey");
    assert_eq!(detect(Some("GlideJS"), ioredis), "");
}
