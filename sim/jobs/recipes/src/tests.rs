//! The selection of options, and the recognition of libraries. `tests/scorecard` runs the excerpts.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use rebound_engine::Duration;

use crate::RecipeSymptom::{RepeatedWrite, Stuck};
use crate::RecipeTag::{DeadConnection, Resend, Timeout, Topology};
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
    # [timeout] Reads.
    # If a call blocks without a limit: read=None
    read=READ_TIMEOUT_SECONDS
    # [dead-connection] Probes.
    keepalive=1
    # [resend, since 2.0] Resends.
    retry=retries.never
    # --- cluster
    # [topology] Polls.
    # If a call blocks without a limit, omit this.
    poll=30
    # --- all
}";

fn usage(mode: &str) -> RecipeUse {
    RecipeUse {
        mode: mode.to_owned(),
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
fn an_excerpt_has_all_options_of_its_mode_and_a_timeout_above_the_longest_call() {
    let mut worker = usage("dns");
    worker.longest_command = Duration::millis(9500);
    assert_eq!(
        code(&worker),
        "import retries READ_TIMEOUT_SECONDS = 15 OPTIONS = { read=READ_TIMEOUT_SECONDS \
         keepalive=1 retry=retries.never }"
    );
    assert!(code(&usage("cluster")).contains("poll=30"));
}

#[test]
fn an_unlimited_call_turns_the_default_timeout_off() {
    let mut worker = usage("cluster");
    worker.blocks_endlessly = true;
    assert_eq!(
        code(&worker),
        "import retries OPTIONS = { read=None keepalive=1 retry=retries.never }"
    );
}

#[test]
fn an_option_that_the_installed_version_lacks_is_left_out_with_its_import() {
    let mut program = usage("dns");
    program.version = LibraryVersion::parse("1.12.5");
    assert_eq!(
        code(&program),
        "READ_TIMEOUT_SECONDS = 5 OPTIONS = { read=READ_TIMEOUT_SECONDS keepalive=1 }"
    );
}

#[test]
fn a_mistyped_comment_is_an_error() {
    for (right, wrong) in [
        ("topology", "topologies"),
        ("Recipe", "Receipt"),
        (", omit this.", ", drop it."),
    ] {
        let error = ClientRecipe::parse(&SAMPLE.replace(right, wrong)).unwrap_err();
        assert!(error.to_string().contains(wrong), "{error}");
    }
}

#[test]
fn a_checkout_with_windows_line_endings_gives_the_same_excerpt() {
    let program = usage("cluster");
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
    let program = usage("dns");
    let excerpt = |text: &str| ClientRecipe::parse(text).unwrap().code_for(&program);
    assert_eq!(excerpt(&recipe), excerpt(SAMPLE));
}

#[test]
fn each_option_is_printed_with_a_price_and_the_scorecards_bound_is_known() {
    for library in KnownLibrary::all() {
        for mode in MODES {
            let Some(fitted) = FittedRecipe::new(library, usage(mode)) else {
                continue;
            };
            let excerpt = fitted.excerpt_for(&Vec::new());
            let recipe = library.recipe.unwrap().parse();
            assert!(recipe.header.recovery_seconds(mode) > 0, "{}", library.name);

            for option in recipe.options_in(mode) {
                assert!(excerpt.text.contains(option.code[0]), "{option:?}");
                let mut printed = excerpt.options.iter();
                let priced = printed.find(|priced| priced.purpose == option.purpose.to_string());
                assert_ne!(priced.unwrap().price, "", "{}: {option:?}", library.name);
            }
        }
    }
}

/// Returns the notes for a program that has this symptom in one failover.
fn notes(
    library: &str,
    usage: &RecipeUse,
    failover: &'static str,
    symptom: RecipeSymptom,
) -> String {
    let recipe = FittedRecipe::new(KnownLibrary::named(library).unwrap(), usage.clone()).unwrap();
    let excerpt = recipe.excerpt_for(&vec![(failover, vec![symptom])]);
    excerpt.notes.join(" ")
}

#[test]
fn a_limit_of_subscribers_is_a_fault_of_the_library_only_for_a_program_that_subscribes() {
    let mut program = usage("dns");
    let text = notes("ioredis", &program, "frozen-primary", Stuck);
    assert!(
        text.ends_with(
            "the recipe fixes frozen-primary for calls like the program's. Test the recipe with \
             --max-outage 25s."
        ),
        "{text}"
    );

    program.subscribes = true;
    let text = notes("ioredis", &program, "frozen-primary", Stuck);
    assert!(text.contains("a fault of ioredis itself"), "{text}");
    assert!(
        text.contains("No option makes a subscriber leave"),
        "{text}"
    );
}

#[test]
fn the_tested_release_is_advised_only_if_it_passes_with_its_defaults() {
    let mut program = usage("dns");
    program.version = LibraryVersion::parse("7.0.0");
    let text = notes("redis-py", &program, "silent-host", Stuck);
    assert!(
        text.ends_with("8.2.1 passes silent-host, even with its defaults."),
        "{text}"
    );

    let text = notes("lettuce", &program, "planned", Stuck);
    assert!(text.contains("also in 7.9.0"), "{text}");
    assert!(!text.contains("even with its defaults"), "{text}");

    program.version = LibraryVersion::parse("8.2.1");
    let text = notes("redis-py", &program, "silent-host", Stuck);
    assert!(!text.contains("passes"), "{text}");
}

#[test]
fn the_scorecard_promises_nothing_for_another_symptom_failover_or_timeout() {
    let mut program = usage("dns");
    let is_promised = |usage: &RecipeUse, failover, symptom| {
        notes("ioredis", usage, failover, symptom).contains("the recipe fixes")
    };
    assert!(is_promised(&program, "silent-host", Stuck));
    assert!(!is_promised(&program, "planned", RepeatedWrite));
    assert!(!is_promised(&program, "moved-name", Stuck));

    program.longest_command = Duration::secs(60);
    assert!(!is_promised(&program, "silent-host", Stuck));
}

#[test]
fn each_failure_that_a_recipe_keeps_is_explained_by_a_limit() {
    let mut explained = 0;
    for row in crate::scorecard::ScorecardRow::all() {
        let mut program = usage(row.mode);
        program.subscribes = true;
        program.longest_command = Duration::secs(2);
        let mut files = KnownLibrary::all().filter_map(|library| library.recipe);
        let header = files
            .find(|file| file.name == row.file)
            .unwrap()
            .parse()
            .header;

        let results = [Stuck, RepeatedWrite].map(|symptom| row.result(symptom, &program));
        if results.contains(&crate::scorecard::ScorecardResult::Remains) {
            let limits = header
                .limits
                .iter()
                .filter(|limit| limit.scope.has_mode(row.mode));
            let mut named = limits.flat_map(|limit| &limit.fails);
            assert!(
                named.any(|name| name == row.failover),
                "{} {}",
                row.file,
                row.failover
            );
            explained += 1;
        }
    }
    assert!(explained > 0);
}

#[test]
fn keepalive_in_the_traffic_marks_only_the_dialer_of_go_redis() {
    let mut program = usage("sentinel");
    program.in_place = [DeadConnection].into();
    let recipe = FittedRecipe::new(KnownLibrary::named("go-redis").unwrap(), program).unwrap();

    let options = recipe.excerpt_for(&Vec::new()).options;
    let marked = options.iter().filter(|option| option.seems_set);
    let code: Vec<_> = marked.map(|option| &option.code).collect();
    assert_eq!(code, ["options.Dialer = keepAlive(options.TLSConfig)"]);
    assert!(
        options
            .iter()
            .any(|option| option.code.contains("DialerRetries"))
    );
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
    let recipes = libraries.recipes(&usage(mode));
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
fn the_oldest_installed_copy_decides_and_the_needed_version_comes_first() {
    let project = tempfile::tempdir().unwrap();
    let copy = project
        .path()
        .join("node_modules/queue/node_modules/ioredis");
    fs::create_dir_all(&copy).unwrap();
    fs::write(copy.join("package.json"), r#"{"version": "5.3.2"}"#).unwrap();

    let opened = copy.join("built/index.js");
    let libraries = detect(&[("ioredis", "6.2.0")], &[opened.to_str().unwrap()], "");
    let recipes = libraries.recipes(&usage("dns"));
    let excerpt = recipes[0].excerpt_for(&Vec::new());

    assert!(
        excerpt.notes[0].starts_with("The whole recipe needs ioredis"),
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
        let mut program = usage("dns");
        program.subscribes = subscribes;
        let recipes = detect(&[(library, version)], &[], "").recipes(&program);

        let text = recipes[0].excerpt_for(&Vec::new()).text;
        assert_eq!(
            text.contains("READ_TIMEOUT"),
            has_timeout,
            "{library} {version}"
        );
        let notes = recipes[0].excerpt_for(&Vec::new()).notes;
        assert_eq!(notes.concat().contains("quiet"), !has_timeout, "{notes:?}");
    }
}

#[test]
fn a_subscriber_on_the_pool_of_django_redis_keeps_its_quiet_subscription() {
    let mut program = usage("dns");
    program.subscribes = true;

    for (version, has_timeout) in [("6.4.0", false), ("8.1.0", true)] {
        let files = ["/env/site-packages/django_redis/pool.py"];
        let recipes = detect(&[("redis-py", version)], &files, "").recipes(&program);

        let text = recipes[0].excerpt_for(&Vec::new()).text;
        assert_eq!(text.contains("SOCKET_TIMEOUT"), has_timeout, "{text}");
    }
}
