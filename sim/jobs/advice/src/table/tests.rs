//! Tests of the table's rows.

use itertools::Itertools;
use rebound_diagnosis::report::{ClientRemedy, GoverningSetting};
use rebound_engine::Duration;
use rebound_sim::results::{Cause, CheckId};
use rebound_sim::scenario::{Plan, parse};
use strum::IntoEnumIterator;

use crate::change::{Change, ChangeBasis, ChangeSet};
use crate::remedy::{Edit, Remedy, Situation};
use crate::report::SuggestedScenarioChange;
use crate::symptom::{HarmSymptoms, Symptom};

/// Returns a primary and its replica, with these further lines of YAML.
fn pair(fields: &str) -> Plan {
    let text = format!("name: s\nnodes: [{{name: a}}, {{name: b, replica_of: a}}]\n{fields}");
    parse(&text, "s.yaml").unwrap()
}

fn with_client(section: &str, policy: &str, workload: &str) -> Plan {
    pair(&format!(
        "{section}\nclients: [{{name: app, start: b, library: {policy}, workload: {workload}}}]"
    ))
}

fn situation<'a>(plan: &'a Plan, symptoms: &'a HarmSymptoms) -> Situation<'a> {
    Situation {
        plan,
        version: plan.version,
        symptoms,
    }
}

/// Begins the symptoms of a harm that all clients of `plan` may have suffered.
fn of_all_clients(plan: &Plan) -> HarmSymptoms {
    let mut symptoms = HarmSymptoms::default();
    symptoms.harmed_groups.extend(0..plan.groups.len());
    symptoms
}

fn fit(name: &str, plan: &Plan) -> Option<Change> {
    let symptoms = of_all_clients(plan);
    situation(plan, &symptoms).fit(Remedy::named(name)).pop()
}

fn overrides(name: &str, plan: &Plan) -> Vec<String> {
    fit(name, plan).map_or(Vec::new(), |change| change.overrides())
}

fn describe(changes: &[Change], plan: &Plan) -> SuggestedScenarioChange {
    ChangeSet::new(changes, plan).unwrap().describe(plan)
}

fn apply(change: Change, plan: &Plan) -> Plan {
    let name = change.remedy.name;
    let changed = ChangeSet::new(&[change], plan)
        .unwrap()
        .apply(plan, plan.version);
    let (changed, _) = changed.unwrap_or_else(|| panic!("{name} makes the scenario invalid"));
    Plan::clone(&changed)
}

fn candidates(plan: &Plan, found: &[Symptom]) -> Vec<Change> {
    let mut symptoms = of_all_clients(plan);
    for symptom in found {
        symptoms.add(*symptom);
    }
    situation(plan, &symptoms).candidates()
}

/// Asserts that `symptom` selects the remedy `name` in a pair with these `fields`, and that it sets
/// `expected` and is then in place. A search skips an invalid change, so no report would show a typo.
#[track_caller]
fn assert_setting(name: &str, symptom: Symptom, fields: &str, expected: &str) {
    let plan = pair(fields);
    let mut changes = candidates(&plan, &[symptom]).into_iter();
    let change = changes.find(|change| change.remedy.name == name);
    let change = change.unwrap_or_else(|| panic!("{symptom:?} does not select {name}"));

    assert_eq!(change.overrides().join(" "), expected);
    assert!(
        !change.remedy.runbook(&plan).steps.is_empty(),
        "{name} has no steps"
    );
    assert!(
        fit(name, &apply(change, &plan)).is_none(),
        "{name} still applies"
    );
}

#[test]
fn a_loss_in_a_restart_calls_for_an_aof() {
    assert_setting("append-only", Symptom::LossInRestart, "", "appendonly=yes");
}

#[test]
fn a_loss_in_a_failover_calls_for_required_replicas() {
    let expected = "min-replicas-to-write=1 min-replicas-max-lag=3";
    assert_setting("require-replicas", Symptom::LossInFailover, "", expected);
}

#[test]
fn a_cluster_that_is_down_calls_for_partial_coverage() {
    let expected = "cluster-require-full-coverage=no";
    assert_setting(
        "partial-coverage",
        Symptom::ClusterDown,
        "cluster: {}",
        expected,
    );
}

#[test]
fn a_slow_detection_is_shortened_to_the_next_usual_time() {
    let symptom = Symptom::GovernedBy(GoverningSetting::DownAfterMilliseconds);
    for (name, time, expected) in [
        ("down-after-5s", "30s", "down-after-milliseconds=5000"),
        ("down-after-2s", "5s", "down-after-milliseconds=2000"),
    ] {
        assert_setting(
            name,
            symptom,
            &format!("sentinel: {{down_after: {time}}}"),
            expected,
        );
    }
}

#[test]
fn each_row_has_its_own_name_a_cause_and_its_words() {
    assert!(Remedy::all().map(|remedy| remedy.name).all_unique());

    let plan = pair("");
    for remedy in Remedy::all() {
        assert!(
            !remedy.name.is_empty() && !remedy.causes.is_empty(),
            "{remedy:?}"
        );
        let is_free = matches!(remedy.edit, Edit::Upgrade(_));
        assert!(
            is_free || remedy.price.ends_with('.'),
            "{remedy:?} has no price"
        );
        if remedy.is_setting() {
            assert!(remedy.sentence.of(&plan).ends_with('.'), "{remedy:?}");
            assert!(
                !remedy.runbook(&plan).steps.is_empty(),
                "{remedy:?} has no steps"
            );
        }
    }
}

#[test]
fn each_known_cause_of_a_bounce_has_a_remedy() {
    for cause in Cause::iter() {
        if cause.check() == CheckId::Bounce && cause != Cause::UnknownRedirects {
            let symptom = Symptom::Finding(cause);
            assert!(
                Remedy::all().any(|remedy| remedy.causes.contains(&symptom)),
                "{cause:?}"
            );
        }
    }
}

#[test]
fn a_diagnosed_change_comes_before_a_guess_and_one_that_hides_the_harm() {
    let plan = with_client("sentinel: {down_after: 30s}", "warm", "{}");
    let found = [
        Symptom::Redirects,
        Symptom::Outage,
        Symptom::Finding(Cause::RoleChanges),
    ];
    let bases = candidates(&plan, &found)
        .into_iter()
        .map(|change| change.basis);

    use ChangeBasis::{Diagnosis, Guess, LastResort};
    assert_eq!(bases.dedup().collect_vec(), [Diagnosis, Guess, LastResort]);
}

#[test]
fn only_the_harmed_clients_are_changed() {
    let plan = pair(
        "sentinel: {}\nclients: [{name: app, library: valkey-swift}, \
         {name: other, library: go-redis-sentinel}]",
    );
    let overrides_for = |group| {
        let mut symptoms = HarmSymptoms::default();
        symptoms.add(Symptom::Disruption);
        symptoms.harmed_groups = vec![group];
        let changes = situation(&plan, &symptoms).candidates();
        changes.iter().flat_map(Change::overrides).collect_vec()
    };

    assert_eq!(overrides_for(0), ["app:preset=valkey-swift-sentinel"]);
    assert_eq!(overrides_for(1), ["other:preset=go-redis-sentinel-recipe"]);
}

#[test]
fn each_change_of_clients_is_valid_and_is_in_place_once_it_is_applied() {
    let cluster = "cluster: {}";
    let of_cluster = |fields: &str| format!("{{preset: warm-cluster, cluster: {{{fields}}}}}");
    let cases = [
        (
            "reconnect-on-self-redirect",
            cluster,
            &*of_cluster("own_address: resend"),
        ),
        ("reconnect-on-self-redirect", "", "warm"),
        ("valkey-go-redirect", "version: '9.1'", "rueidis"),
        ("valkey-java-redirect", "version: '9.1'", "valkey-java"),
        ("follow-target", "", "{preset: warm, same_node_only: true}"),
        ("follow-all", "", "{preset: warm, redirect: surface}"),
        ("start-at-primary", "", "warm"),
        ("remember-primary", "", "{preset: warm, scope: command}"),
        (
            "keep-slot-map",
            cluster,
            &of_cluster("moved_corrects: false"),
        ),
        ("retry-at-owner", cluster, "warm-cluster"),
        (
            "set-timeouts",
            "",
            "{preset: no-capa, command_timeout: null, dial_timeout: 9s}",
        ),
        (
            "leave-replica",
            "",
            "{preset: no-capa, on_readonly: surface}",
        ),
        (
            "follow-switches",
            "sentinel: {}",
            "{preset: sentinel-aware, sentinel: {on_switch: null}}",
        ),
        (
            "refresh-slot-map",
            cluster,
            &of_cluster("on_trouble: never"),
        ),
        (
            "retry-sooner",
            "",
            "{preset: no-capa, dial_backoff: {low: 5s, base: 5s, high: 5s}}",
        ),
        ("send-once", "", "{preset: no-capa, timeout_resends: 3}"),
        ("through-sentinel", "sentinel: {}", "redis-py"),
        ("wait-10ms", cluster, "warm-cluster"),
        ("wait-100ms", "", "warm"),
        ("ask-for-roles", "", "warm"),
        ("back-off", "", "warm"),
    ];

    for (name, section, policy) in cases {
        let plan = with_client(section, policy, "{}");
        let change = fit(name, &plan).unwrap_or_else(|| panic!("{name} does not apply"));
        assert_eq!(overrides(name, &apply(change, &plan)), [""; 0], "{name}");
    }
}

#[test]
fn redirects_are_turned_on_only_if_nothing_else_leads_to_the_primary() {
    for section in ["version: '7.2'", "sentinel: {}"] {
        let plan = with_client(section, "valkey-go", "{}");
        assert!(fit("valkey-go-redirect", &plan).is_none(), "{section}");
    }
}

#[test]
fn a_real_library_gets_only_parameters_that_the_scenario_sets() {
    let of_library = |name, policy| overrides(name, &with_client("", policy, "{}"));
    assert_eq!(
        of_library("start-at-primary", "valkey-go-redirect"),
        ["app:start=a"]
    );
    assert_eq!(of_library("ask-for-roles", "valkey-go-redirect"), [""; 0]);
    assert_eq!(of_library("set-timeouts", "ioredis"), [""; 0]);

    let tuned = "{preset: ioredis, timeout_resends: 3}";
    assert_eq!(of_library("send-once", tuned), ["app:timeout_resends=0"]);
    assert_eq!(of_library("recipe", tuned), [""; 0]);
}

#[test]
fn a_timeout_exceeds_the_longest_blocking_call() {
    let unlimited = "{preset: no-capa, command_timeout: null, dial_timeout: 1s}";
    let of_worker = |name, policy, blocks_for: &str| {
        let workload = format!("{{mix: {{blpop: 1}}, blpop_timeout: {blocks_for}}}");
        overrides(name, &with_client("", policy, &workload))
    };

    assert_eq!(
        of_worker("set-timeouts", unlimited, "10s"),
        ["app:command_timeout=15s"]
    );
    assert_eq!(of_worker("set-timeouts", unlimited, "0s"), [""; 0]);
    assert_eq!(
        of_worker("recipe", "redis-py", "10s"),
        ["app:preset=redis-py-recipe", "app:command_timeout=15s"]
    );
    assert_eq!(
        of_worker("recipe", "redis-py", "0s")[1],
        "app:command_timeout=null"
    );

    // This recipe has no read timeout.
    assert_eq!(
        of_worker("recipe", "lettuce", "10s"),
        ["app:preset=lettuce-recipe"]
    );
}

#[test]
fn each_recipe_preset_has_the_version_of_its_recipe() {
    let mut compared = 0;
    for library in rebound_recipes::KnownLibrary::all() {
        let Some(preset) = rebound_sim::client::preset(&format!("{}-recipe", library.name)) else {
            continue;
        };
        let usage = crate::recipe::usage_of(&with_client("", "no-capa", "{}").groups[0]);
        let recipe = rebound_recipes::FittedRecipe::new(library, usage).unwrap();
        assert_eq!(preset.release, Some(&*recipe.title().to_lowercase()));
        compared += 1;
    }
    assert!(compared > 0);
}

#[test]
fn reconnecting_sooner_limits_every_wait_to_a_second() {
    for backoff in [
        "{low: 0s, base: 1s, high: 30s, factor: 2}",
        "{low: 5s, base: 5s, high: 5s}",
        "{low: 0s, base: 100ms, high: 500ms, jitter: 20s}",
        "{low: 100ms, base: 100ms, high: 100ms, tick: 10s}",
    ] {
        let before = with_client(
            "",
            &format!("{{preset: no-capa, dial_backoff: {backoff}}}"),
            "{}",
        );
        let after = apply(fit("retry-sooner", &before).unwrap(), &before);

        for attempt in 0..20 {
            let (_, longest) = after.groups[0].policy.dial_backoff.bounds(attempt);
            assert!(longest <= Duration::secs(1), "{backoff}: {longest}");
        }
    }
}

#[test]
fn combined_changes_name_the_same_clients_and_the_same_cost_once() {
    let policy = "{preset: no-capa, on_readonly: surface, timeout_resends: 3}";
    let plan = with_client("", policy, "{}");
    let found = [
        Symptom::ClientNeeds(ClientRemedy::ReconnectOnReadonly),
        Symptom::RepeatedWrite,
    ];
    let changes = candidates(&plan, &found);
    assert_eq!(changes.len(), 2);

    let both = describe(&changes, &plan);
    assert_eq!(
        both.description
            .matches("Change the clients `app`.")
            .count(),
        1
    );
    assert_eq!(both.cost.matches("Not every library").count(), 1);
    assert_eq!(
        both.overrides,
        ["app:on_readonly=leave", "app:timeout_resends=0"]
    );
    assert!(ChangeSet::new(&[changes[0].clone(), changes[0].clone()], &plan).is_none());
}

#[test]
fn the_nearest_series_with_a_fix_is_advised_only_if_the_current_one_lacks_it() {
    for (name, current, expected) in [
        ("upgrade-to-hold-commands", "8.0.0-rc1", Some("8.0")),
        ("upgrade-to-hold-commands", "8.0.1", None),
        ("upgrade-to-redirect-blocked-clients", "8.0.1", Some("9.0")),
        ("upgrade-to-broadcast-roles", "8.0.9", Some("8.1")),
        ("upgrade-to-migrate-atomically", "redis-7.4", None),
    ] {
        let plan = with_client(&format!("version: '{current}'"), "warm", "{}");
        let found = fit(name, &plan).and_then(|change| describe(&[change], &plan).version);
        assert_eq!(found.as_deref(), expected, "{name} after {current}");
    }
}

#[test]
fn a_proposal_is_added_to_the_version_that_lacks_it_if_the_scenario_uses_its_command() {
    let proposed = |version: &str, command: &str| {
        let plan = pair(&format!(
            "version: '{version}'\n\
             timeline: [{{at: 1s, do: {{command: {{node: a, run: [{command}]}}}}}}]"
        ));
        let changes = candidates(&plan, &[Symptom::RivalPrimaries]).into_iter();
        changes
            .filter_map(|change| describe(&[change], &plan).version)
            .collect_vec()
    };

    assert_eq!(
        proposed("9.1", "FAILOVER"),
        ["9.1.5+idempotent-promotion", "9.1.5+checked-promotion"]
    );
    assert_eq!(
        proposed("9.1+idempotent-promotion", "FAILOVER"),
        ["9.1.5+idempotent-promotion+checked-promotion"]
    );
    assert_eq!(proposed("9.1", "PING"), [""; 0]);
}
