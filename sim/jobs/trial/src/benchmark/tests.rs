//! The verdicts on synthetic samples, whose right answer is known.

use rebound_engine::Duration;
use strum::EnumCount;

use super::CaseVerdict::{Better, Inconclusive, Mixed, Open, Unchanged, Worse};
use super::RegressionCheck::{Failed, Passed, Undecided};
use super::*;

/// The number of benchmarks from which a rate is estimated.
const REPEATS: usize = 200;

/// A linear congruential generator, with Knuth's constants.
struct SyntheticOutages(u64);

/// Draws the outages of one seed on both builds, in milliseconds.
type PairDistribution = fn(&mut SyntheticOutages) -> [i64; 2];

impl SyntheticOutages {
    fn below(&mut self, bound: i64) -> i64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as i64 % bound
    }

    fn usual(&mut self) -> i64 {
        5000 + self.below(1000)
    }

    /// A failed election, in one run of seven.
    fn tail(&mut self) -> i64 {
        if self.below(7) == 0 { 12_000 } else { 0 }
    }

    fn draw(&mut self, seeds: usize, pair: PairDistribution) -> Vec<[BenchmarkSample; 2]> {
        (0..seeds).map(|_| pair(self).map(outage)).collect()
    }
}

/// A negative outage never ended.
fn outage(millis: i64) -> BenchmarkSample {
    let outage_ns = millis.unsigned_abs() * 1_000_000;
    let mut phases_ns = [0; FailoverPhase::COUNT];
    phases_ns[FailoverPhase::FirstPing as usize] = outage_ns;
    BenchmarkSample {
        outage_ns,
        pause_ns: 0,
        recovered: millis >= 0,
        lost_writes: Some(0),
        bounces: 0,
        phases_ns,
    }
}

/// Each entry has a number of seeds, and both outages.
fn repeated(entries: &[(usize, i64, i64)]) -> Vec<[BenchmarkSample; 2]> {
    entries
        .iter()
        .flat_map(|&(seeds, old, new)| vec![[old, new].map(outage); seeds])
        .collect()
}

fn losing(writes: u64) -> BenchmarkSample {
    BenchmarkSample {
        lost_writes: Some(writes),
        ..outage(100)
    }
}

fn compare(pairs: &[[BenchmarkSample; 2]], limit_millis: Option<u64>) -> CaseComparison {
    let criteria = ComparisonCriteria {
        required: required_evidence(1),
        pace: Duration::millis(100),
        may_never_recover: false,
        max_regression: limit_millis.map(Duration::millis),
    };
    let runs = pairs.iter().map(|pair| pair.map(BenchmarkRun::Measured));
    CaseComparison::new(runs.collect(), criteria)
}

#[test]
#[ignore = "large: estimates a rate of errors from 1,000 benchmarks"]
fn equal_builds_differ_in_at_most_five_percent_of_benchmarks_however_often_they_are_inspected() {
    let distributions: [(&str, PairDistribution); 5] = [
        ("independent", |random| [random.usual(), random.usual()]),
        ("two steps", |random| {
            [200 * random.below(2), 200 * random.below(2)]
        }),
        ("never equal", |random| {
            if random.below(2) == 0 {
                [0, 900]
            } else {
                [900, 0]
            }
        }),
        ("equal tails", |random| {
            [
                random.usual() + random.tail(),
                random.usual() + random.tail(),
            ]
        }),
        ("shifted timer", |random| {
            let wait = random.below(1000);
            [wait, (wait + 150) % 1000]
        }),
    ];

    for (name, distribution) in distributions {
        let mut random = SyntheticOutages(1);
        let mut false_differences = 0;
        for _ in 0..REPEATS {
            let pairs = random.draw(60, distribution);
            let mut looks = (8..=60)
                .step_by(4)
                .map(|seeds| compare(&pairs[..seeds], None));
            false_differences += usize::from(looks.any(|look| !look.differences.is_empty()));
        }
        println!("{name}: {false_differences} of {REPEATS}");
        assert!(false_differences <= REPEATS / 20, "{name}");
    }
}

#[test]
fn a_slower_build_is_never_better_and_swapping_the_builds_changes_only_the_sign() {
    let distributions: [(&str, PairDistribution); 3] = [
        ("shifted", |random| [random.usual(), random.usual() + 500]),
        ("worse tail", |random| {
            [random.usual(), random.usual() + random.tail()]
        }),
        ("gain with a worse tail", |random| {
            let usual = random.usual();
            [usual, usual - 200 + random.tail()]
        }),
    ];

    for (name, distribution) in distributions {
        let mut random = SyntheticOutages(2);
        let mut caught = 0;
        for _ in 0..REPEATS {
            let mut pairs = random.draw(60, distribution);
            // A limit is one-sided, so only the verdict without one is symmetric.
            assert_ne!(compare(&pairs, Some(250)).check(), Passed, "{name}");

            let forward = compare(&pairs, None);
            for pair in &mut pairs {
                pair.reverse();
            }
            let backward = compare(&pairs, None);

            assert!(
                forward.differences.iter().all(BuildDifference::is_worse),
                "{name}"
            );
            assert_eq!(
                forward.verdict() == Worse,
                backward.verdict() == Better,
                "{name}"
            );
            let [low, high] = forward.mean_outage.unwrap().interval_ns.unwrap();
            assert_eq!(
                backward.mean_outage.unwrap().interval_ns,
                Some([-high, -low])
            );
            caught += usize::from(matches!(forward.verdict(), Worse | Inconclusive));
        }
        println!("{name}: {caught} of {REPEATS}");
        assert!(caught >= REPEATS * 9 / 10, "{name}");
    }
}

#[test]
fn the_verdict_weighs_the_mean_the_tail_and_the_recovery() {
    for (entries, expected) in [
        (&[(8, 3000, 2060)][..], Better),
        (&[(7, 3000, 2060)], Open),
        (&[(8, 3000, 3000), (8, 3000, 5000)], Open),
        (&[(50, 3000, 3040)], Unchanged),
        (&[(14, 3000, 9000)], Worse),
        // A failover that never happened has not become faster.
        (&[(14, 3000, -1)], Worse),
        (&[(30, 100, 100), (1, 100, -70000)], Inconclusive),
        (&[(30, 100, 100), (1, -70000, 100)], Unchanged),
        (&[(20, -70000, -70000)], Inconclusive),
        (&[(35, 6000, 5840), (5, 6000, 18000)], Inconclusive),
        (&[(188, 5000, 3500), (12, 5000, 12000)], Mixed),
        (&[(188, 3500, 5000), (12, 12000, 5000)], Mixed),
    ] {
        assert_eq!(
            compare(&repeated(entries), None).verdict(),
            expected,
            "{entries:?}"
        );
    }
}

/// This is the effect of Valkey's pull request 2227 on `cluster/crash`.
#[test]
fn a_gain_in_one_phase_shows_although_another_phase_varies_far_more() {
    let mut random = SyntheticOutages(3);
    let mut pairs = random.draw(16, |random| [random.below(7000); 2]);
    for [old, _] in &mut pairs {
        let delay = outage(600 + random.below(400)).outage_ns;
        old.outage_ns += delay;
        old.phases_ns[FailoverPhase::ElectionDelay as usize] = delay;
    }

    let comparison = compare(&pairs, None);
    assert_eq!(comparison.verdict(), Better);
    assert_eq!(
        comparison.main_phase(-1).unwrap().phase,
        FailoverPhase::ElectionDelay
    );
}

#[test]
fn more_evidence_of_new_harm_never_passes() {
    let bouncing = BenchmarkSample {
        bounces: 1,
        ..outage(100)
    };
    for harmed in [outage(-70000), losing(1), bouncing] {
        for seeds in 1..30 {
            let pairs = vec![[outage(100), harmed]; seeds];
            assert_eq!(compare(&pairs, None).check(), Failed);
            let limited = compare(&pairs, Some(60_000));
            assert_eq!(limited.check(), Failed);
            assert_eq!(limited.verdict(), Worse);
        }

        let mut with_mishap = vec![[outage(100), harmed]; 20];
        with_mishap.push([harmed, outage(100)]);
        assert_eq!(compare(&with_mishap, Some(60_000)).check(), Failed);
    }
}

#[test]
fn a_limit_passes_only_a_change_that_is_known_to_be_within_it() {
    for (entries, expected) in [
        (&[(10, 3000, 3900)][..], Passed),
        (&[(10, 3000, 4100)], Failed),
        (&[(3, 3000, 3000)], Undecided),
        (&[(5, 3000, 4500), (5, 4500, 3000)], Undecided),
        (&[(188, 5000, 3500), (12, 5000, 12000)], Failed),
        (&[(10, -70000, 3000)], Passed),
    ] {
        assert_eq!(
            compare(&repeated(entries), Some(1000)).check(),
            expected,
            "{entries:?}"
        );
    }
    let losing_more = [[losing(10), losing(12)]; 20];
    assert_eq!(compare(&losing_more, Some(60_000)).check(), Failed);
}

#[test]
fn without_a_limit_a_case_passes_only_if_a_slowdown_could_have_shown_and_none_is_in_sight() {
    for (entries, expected) in [
        (&[(2, 3000, 3000)][..], Undecided),
        (&[(8, 3000, 3000)], Passed),
        (&[(6, 3000, 7000)], Undecided),
        (&[(5, 3000, 2000), (5, 3000, 9000)], Undecided),
        (&[(5, 3000, 2600), (5, 3000, 3600)], Passed),
        (&[(2, -70000, 3000)], Passed),
    ] {
        let check = compare(&repeated(entries), None).check();
        assert_eq!(check, expected, "{entries:?}");
    }
}

#[test]
fn a_figure_that_was_not_observed_is_unknown() {
    let stuck = BenchmarkSample {
        lost_writes: None,
        ..outage(-70000)
    };
    let comparison = compare(&[[stuck; 2]; 20], None);
    let [old, _] = comparison.builds.clone().unwrap();

    assert_eq!(
        [old.median_ns, old.lost_writes, comparison.resolution_ns()],
        [None; 3]
    );
    assert_eq!(compare(&[], None).check(), Undecided);
}

#[test]
fn seeds_go_where_they_can_change_the_verdict() {
    let trifling_loss = vec![[losing(500), losing(503)]; 60];
    let answered = repeated(&[(14, 100, 900)]);
    let wide = repeated(&[(7, 100, 900), (7, 900, 100)]);
    let suspect_tail = repeated(&[(17, 6000, 5900), (3, 6000, 18000)]);

    let claims =
        [trifling_loss, answered, wide, suspect_tail].map(|pairs| compare(&pairs, None).openness());
    assert!(
        claims[0] <= 0.0 && claims.is_sorted_by(|one, next| one < next),
        "{claims:?}"
    );
}

fn pausing(outage_millis: i64, pause_millis: i64) -> BenchmarkSample {
    BenchmarkSample {
        pause_ns: pause_millis.unsigned_abs() * 1_000_000,
        ..outage(outage_millis)
    }
}

/// This is the effect of removing Redis's pull request 7948 on `cluster/planned`.
#[test]
fn a_longer_pause_counts_although_the_client_misses_it() {
    let mut random = SyntheticOutages(4);
    let pairs: Vec<_> = (0..12)
        .map(|_| [pausing(0, 1), pausing(0, 60 + random.below(100))])
        .collect();

    let comparison = compare(&pairs, None);
    assert_eq!(comparison.verdict(), Worse);
    assert_eq!(comparison.differences[0].measure, BenchmarkMeasure::Pause);
    assert_eq!(compare(&pairs, Some(80)).check(), Failed);
    assert_eq!(compare(&pairs, Some(500)).check(), Passed);
}

#[test]
fn a_pause_that_varies_widens_the_bound_and_leaves_a_limit_undecided() {
    let pairs = [[1, 900], [900, 1]].map(|pauses| pauses.map(|pause| pausing(0, pause)));
    let comparison = compare(&pairs.repeat(6), Some(200));

    assert!(comparison.resolution_ns() > Some(Duration::millis(200).0));
    assert_eq!(comparison.check(), Undecided);
}

#[test]
fn a_pause_is_listed_only_if_it_adds_to_the_outage() {
    for (pause, expected) in [(300, 1), (400, 2)] {
        let pairs = [[pausing(0, 0), pausing(300, pause)]; 12];
        assert_eq!(compare(&pairs, None).differences.len(), expected);
    }
}
