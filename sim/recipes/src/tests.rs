//! The selection of options, and the recognition of libraries. `tests/scorecard` runs the excerpts.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use rebound_engine::Duration;

use crate::RecipeTag::{DeadConnection, Readonly, Resend, Subscriber, Timeout, Topology};
use crate::source::MODES;
use crate::*;

const SAMPLE: &str = "\
# Recipe: sample 2.0

# --- resend
import retries
# --- all
# The limit.
READ_TIMEOUT_SECONDS = 7
OPTIONS = {
    # [timeout, topology] Reads.
    # If a call blocks without a limit: read=None
    read=READ_TIMEOUT_SECONDS
    # [dead-connection, subscriber] Probes.
    keepalive=1
    # [resend, since 2.0] Resends.
    retry=retries.never
    # --- cluster
    # [topology] Polls.
    # If a call blocks without a limit, omit this.
    poll=30
    # --- all
}";

fn usage(mode: &str, causes: &[RecipeTag]) -> RecipeUse {
    RecipeUse {
        mode: mode.to_owned(),
        causes: causes.iter().copied().collect(),
        ..RecipeUse::default()
    }
}

/// Returns the sample's excerpt on one line, without comments.
fn code(usage: &RecipeUse) -> String {
    let text = ClientRecipe::parse(SAMPLE).unwrap().code_for(usage);
    let lines = text.lines().map(str::trim);
    lines
        .filter(|line| !line.starts_with('#'))
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn an_option_that_ends_a_wait_serves_another_cause_only_after_a_wait() {
    let mut refused = usage("cluster", &[Topology]);
    refused.has_waited = Some(false);
    assert_eq!(code(&refused), "OPTIONS = { poll=30 }");

    refused.has_waited = Some(true);
    assert!(code(&refused).contains("read=READ_TIMEOUT_SECONDS"));
}

#[test]
fn a_program_has_an_option_only_with_the_advised_value_and_outside_comments() {
    let recipe = ClientRecipe::parse(SAMPLE).unwrap();
    let found_in = |text: &str| {
        let mut source = crate::program_source::ProgramSource::default();
        source.add(text);
        let options = recipe.options_in("cluster");
        let found = options.filter(|option| source.has(option, 10));
        found.map(|option| option.purpose).collect::<Vec<_>>()
    };

    assert_eq!(
        found_in(SAMPLE),
        [Timeout, DeadConnection, Resend, Topology]
    );
    assert_eq!(found_in(r#"connect({"poll": 30})"#), [Topology]);
    assert_eq!(found_in("poll=300\n  # keepalive=1"), []);
    assert_eq!(
        found_in("READ_TIMEOUT_SECONDS = 60\nread=READ_TIMEOUT_SECONDS"),
        []
    );
}

#[test]
fn an_excerpt_has_only_the_options_and_imports_of_its_causes() {
    assert_eq!(
        code(&usage("dns", &[Subscriber])),
        "OPTIONS = { keepalive=1 }"
    );
    assert_eq!(
        code(&usage("dns", &[Resend])),
        "import retries OPTIONS = { retry=retries.never }"
    );
}

#[test]
fn the_read_timeout_exceeds_the_longest_call_by_five_seconds() {
    let mut worker = usage("dns", &[Topology]);
    worker.longest_command = Duration::millis(9500);
    assert_eq!(
        code(&worker),
        "READ_TIMEOUT_SECONDS = 15 OPTIONS = { read=READ_TIMEOUT_SECONDS }"
    );
}

#[test]
fn an_unlimited_call_turns_the_default_timeout_off_whatever_the_cause_is() {
    for (cause, expected) in [
        (Topology, "OPTIONS = { read=None }"),
        (Subscriber, "OPTIONS = { read=None keepalive=1 }"),
    ] {
        let mut worker = usage("cluster", &[cause]);
        worker.blocks_endlessly = true;
        assert_eq!(code(&worker), expected);
    }
}

#[test]
fn a_setting_in_place_is_printed_only_if_another_connection_lacks_it() {
    let mut program = usage("cluster", &[Topology, DeadConnection]);
    program.in_place = [Timeout, DeadConnection].into();
    assert_eq!(code(&program), "OPTIONS = { poll=30 }");

    program.causes.insert(Timeout);
    assert!(code(&program).contains("read=READ"));
}

#[test]
fn an_option_that_the_installed_version_lacks_is_left_out() {
    let mut program = usage("dns", &[Resend]);
    program.version = LibraryVersion::parse("1.12.5");
    assert_eq!(code(&program), "OPTIONS = { }");
}

#[test]
fn a_mistyped_comment_is_an_error() {
    for (right, wrong) in [
        ("subscriber", "subscribers"),
        ("Recipe", "Receipt"),
        (", omit this.", ", drop it."),
    ] {
        let error = ClientRecipe::parse(&SAMPLE.replace(right, wrong)).unwrap_err();
        assert!(error.to_string().contains(wrong), "{error}");
    }
}

#[test]
fn a_checkout_with_windows_line_endings_gives_the_same_excerpt() {
    let program = usage("cluster", &[Topology, Resend]);
    let excerpt = |text: &str| ClientRecipe::parse(text).unwrap().code_for(&program);
    assert_eq!(excerpt(&SAMPLE.replace('\n', "\r\n")), excerpt(SAMPLE));
}

#[test]
fn each_file_has_an_entry() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("recipes");
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let mut files = KnownLibrary::all().filter_map(|library| library.recipe);
        assert!(
            path.is_dir() || files.any(|file| path.ends_with(file.name)),
            "{path:?}"
        );
    }
}

#[test]
fn no_excerpt_has_a_section_of_the_whole_file() {
    let recipe = format!("{SAMPLE}\n# --- whole-file\ncheck_version()\n");
    let program = usage("dns", &[Resend]);
    let excerpt = |text: &str| ClientRecipe::parse(text).unwrap().code_for(&program);
    assert_eq!(excerpt(&recipe), excerpt(SAMPLE));
}

/// An option in a section for other causes would be named by a remedy, and missing below it.
#[test]
fn each_option_is_printed_for_each_of_its_causes() {
    for file in KnownLibrary::all().filter_map(|library| library.recipe) {
        let recipe = file.parse();
        for mode in MODES {
            for option in recipe.options_in(mode) {
                for cause in &option.scope.tags {
                    let text = recipe.code_for(&usage(mode, &[*cause]));
                    assert!(text.contains(option.code[0]), "{}: {option:?}", file.name);
                }
            }
        }
    }
}

fn detect(declared: &[(&str, &str)], files: &[&str], queue: &str) -> DetectedLibraries {
    let declared: BTreeMap<_, _> = declared
        .iter()
        .map(|(name, version)| (name.to_string(), Some(version.to_string())))
        .collect();

    let mut libraries = DetectedLibraries::default();
    libraries.observe(&LibraryEvidence {
        declared: &declared,
        opened_files: &files.iter().map(PathBuf::from).collect(),
        queues: BTreeSet::from([queue.to_owned()]),
    });
    libraries
}

fn names(libraries: &DetectedLibraries, mode: &str) -> Vec<&'static str> {
    let recipes = libraries.recipes(&usage(mode, &[]));
    recipes.iter().map(|recipe| recipe.library.name).collect()
}

#[test]
fn frameworks_take_the_place_of_their_library_in_their_modes() {
    let files = [
        "/env/site-packages/kombu/transport/__pycache__/redis.cpython-311.pyc",
        "/env/dist-packages/django_redis/pool.py",
    ];
    let libraries = detect(&[("redis-py", "6.4.0")], &files, "");
    assert_eq!(names(&libraries, "dns"), ["celery", "django-redis"]);
    assert_eq!(names(&libraries, "cluster"), ["redis-py"]);

    let fat_jar = detect(&[("Lettuce(spring-data-redis_v4.2.0)", "7.9.0")], &[], "");
    assert_eq!(names(&fat_jar, "dns"), ["spring-boot"]);
}

#[test]
fn a_framework_on_another_library_still_sets_the_longest_block() {
    let bundled = detect(&[("ioredis", "6.2.0")], &[], "bull:mail:marker");
    assert_eq!(names(&bundled, "dns"), ["bullmq"]);

    let other = detect(&[("node-redis", "6.4.0")], &[], "bull:mail:marker");
    assert_eq!(names(&other, "dns"), ["node-redis"]);
    assert_eq!(other.longest_block(), Duration::secs(10));
}

#[test]
fn a_loaded_library_yields_to_a_declared_one() {
    let files = ["/lib/jedis-5.2.0.jar"];
    assert_eq!(names(&detect(&[], &files, ""), "dns"), ["jedis"]);
    assert!(names(&detect(&[("fred", "10.1")], &files, ""), "dns").is_empty());
}

#[test]
fn the_oldest_installed_copy_decides_and_its_upgrade_comes_first() {
    let project = tempfile::tempdir().unwrap();
    let copy = project
        .path()
        .join("node_modules/queue/node_modules/ioredis");
    fs::create_dir_all(&copy).unwrap();
    fs::write(copy.join("package.json"), r#"{"version": "5.3.2"}"#).unwrap();

    let opened = copy.join("built/index.js");
    let libraries = detect(&[("ioredis", "6.2.0")], &[opened.to_str().unwrap()], "");
    let recipes = libraries.recipes(&usage("dns", &[Timeout, Readonly]));
    let excerpt = recipes[0].excerpt().unwrap();

    assert!(
        excerpt.notes[0].starts_with("Upgrade ioredis"),
        "{excerpt:?}"
    );
    assert!(excerpt.notes[0].contains("5.3.2"), "{excerpt:?}");
    assert!(excerpt.text.contains("reconnectOnError"), "{excerpt:?}");
    assert!(!excerpt.text.contains("socketTimeout"), "{excerpt:?}");
}

#[test]
fn a_subscriber_gets_no_timeout_that_would_end_a_quiet_subscription() {
    for (library, version, subscribes, has_timeout) in [
        ("redis-py", "6.4.0", true, false),
        ("redis-py", "6.4.0", false, true),
        ("redis-py", "8.1.0", true, true),
        ("valkey-py", "6.2.0", true, false),
    ] {
        let mut program = usage("dns", &[Timeout, DeadConnection]);
        program.subscribes = subscribes;
        let recipes = detect(&[(library, version)], &[], "").recipes(&program);

        let text = recipes[0].excerpt().unwrap().text;
        assert_eq!(
            text.contains("READ_TIMEOUT"),
            has_timeout,
            "{library} {version}"
        );
        assert!(
            has_timeout
                || recipes[0]
                    .limits_for(Timeout)
                    .any(|limit| limit.contains("quiet"))
        );
    }
}

#[test]
fn a_subscriber_on_the_pool_of_django_redis_keeps_its_quiet_subscription() {
    let mut program = usage("dns", &[Timeout, DeadConnection]);
    program.subscribes = true;

    for (version, has_timeout) in [("6.4.0", false), ("8.1.0", true)] {
        let files = ["/env/site-packages/django_redis/pool.py"];
        let recipes = detect(&[("redis-py", version)], &files, "").recipes(&program);

        let text = recipes[0].excerpt().unwrap().text;
        assert_eq!(text.contains("SOCKET_TIMEOUT"), has_timeout, "{text}");
    }
}
