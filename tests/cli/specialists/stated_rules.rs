//! `rebound explore` on the rules for the hand-over that a scenario states.

use itertools::iproduct;
use serde_json::json;

use crate::sampling::one_in;
use crate::support::stated_rules::{CIRCLE, pair, rebound, report, run};

#[test]
fn explore_and_a_sweep_agree_on_the_rules_that_can_bounce() {
    let at_once = ["redirect", "serve", "error TRYAGAIN", "forward", "hold"];
    let limited = ["hold 10ms then redirect", "hold 10ms then forward"];
    let at_target = at_once.map(|action| format!("; target: {action}"));
    let rules = iproduct!(
        at_once.into_iter().chain(limited),
        at_target.into_iter().chain([String::new()]),
        ["warm", "no-capa"]
    );

    let lab = pair(json!({}));
    let mut outcomes = Vec::new();
    for (action, at_target, library) in one_in(11, rules) {
        let rule = format!("rule=hand-over: {action}{at_target}");
        let library_override = format!("library={library}");
        let overrides = [&rule, &library_override].map(String::as_str);

        let bounds = "explore --clients 1 --commands 1 --check bounce";
        let explored = report(&lab, bounds, &overrides);
        let can_bounce = !explored["checks"][0]["broken"].is_null();
        assert!(can_bounce || explored["complete"] == true, "{overrides:?}");

        let swept = report(&lab, "sweep --no-advice --seeds 0..4", &overrides);
        assert!(swept["hand_overs"]["requests"].as_u64() > Some(0));
        let has_bounced = !swept["findings"]["bounce"].is_null();
        assert_eq!(can_bounce, has_bounced, "{overrides:?}");
        outcomes.push(can_bounce);
    }
    assert!(outcomes.contains(&true) && outcomes.contains(&false));
}

#[test]
fn a_circle_of_forwards_is_found_shrunk_explained_and_kept() {
    let lab = pair(json!({}));
    let rule = format!("--set 'rule={CIRCLE}'");
    let rebound = |arguments: &str| rebound(&lab, arguments);

    let (code, text) = rebound(&format!("run pair.json {rule}"));
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("It was sent in a circle."), "{text}");
    assert!(text.contains("A stated rule is a proposal"), "{text}");

    let (_, text) = rebound(&format!("shrink pair.json {rule} --out small.json"));
    let (_, small) = lab.json(&["run", "small.json", "--no-advice"]);
    assert_eq!(small["findings"][0]["cause"], "forwarded", "{text}");
    assert_eq!(small["stated_rule"], CIRCLE);
    assert_eq!(small["clients"]["total"], 1);

    let (_, text) = rebound("cause small.json");
    assert!(text.contains("FAILOVER"), "{text}");
    let (_, text) = rebound("replay small.json");
    assert!(text.contains("forwards it to"), "{text}");

    assert_eq!(
        rebound(&format!("check pair.json {rule} --keep --seed 1")).0,
        0
    );
    assert_eq!(rebound("check").0, 0);

    let bounds = "--clients 1 --commands 1 --check bounce --out found";
    assert_eq!(rebound(&format!("explore pair.json {rule} {bounds}")).0, 1);
    assert_eq!(rebound("run found/pair-bounce.json --no-advice").0, 1);
}

#[test]
fn explore_tries_each_group_and_the_limit_of_each_hold() {
    let group = |name, library| json!({"name": name, "library": library, "start": "old"});
    let lab = pair(json!({"clients": [group("new-style", "warm"), group("old-style", "no-capa")]}));
    let explore = "explore pair.json --clients 1 --commands 1";

    for (rule, check) in [
        ("hand-over writes plain: serve", "lost-write"),
        ("hand-over: hold 100ms then serve", "lost-write"),
        (
            "hand-over: hold 1ms then redirect; target: hold 1ms then redirect",
            "bounce",
        ),
    ] {
        let options = format!("--set 'rule={rule}' --check {check}");
        let (code, text) = rebound(&lab, &format!("{explore} {options}"));
        assert_eq!(code, 1, "{rule}: {text}");
    }

    let (_, text) = rebound(&lab, explore);
    assert!(text.contains("Ignored the clients `old-style`"), "{text}");
}

#[test]
fn a_rule_that_applied_to_no_request_does_not_pass() {
    // Requests meet the hand-over, but all of them are from capable clients.
    let fields = json!({"rule": "hand-over plain: hold", "expect": [{"verdict": "clean"}]});
    let lab = pair(fields);
    for (command, expected) in [
        ("run -q", 3),
        ("sweep -q --seeds 0..3", 3),
        ("check --seeds-per-scenario 3", 3),
        ("explore --clients 1 --commands 1", 3),
    ] {
        let (code, text) = rebound(&lab, &format!("{command} pair.json"));
        assert_eq!(code, expected, "{text}");
        assert!(text.contains("applied to no request"), "{text}");
    }
    let compare = "compare pair.json --seeds 0..2 --versions 8.1,9.1";
    assert_eq!(rebound(&lab, compare).0, 3);

    let swept = report(&lab, "sweep --seeds 0..2", &[]);
    assert_eq!(swept["inconclusive_seeds"]["first"], json!(["0", "1"]));
    assert_eq!(run(&lab, &["rule=none", "arrive=0"])["verdict"], "clean");

    let (code, text) = rebound(&lab, "run pair.json --set 'rule=after: redirect'");
    assert_eq!(code, 0, "{text}");
    assert!(text.contains(r#""after: redirect" applied to "#), "{text}");
}

#[test]
fn explore_passes_a_rule_that_applies() {
    let lab = pair(json!({"rule": "hand-over: hold"}));
    let (code, text) = rebound(&lab, "explore pair.json --clients 1 --commands 1");
    assert_eq!(code, 0, "{text}");
}

#[test]
fn explore_finds_a_stale_read_only_under_a_rule_that_allows_one() {
    let lab = pair(json!({}));
    let explore = "explore pair.json --clients 2 --commands 1 --check stale-read";
    assert_eq!(rebound(&lab, explore).0, 0);

    let (code, text) = rebound(&lab, &format!("{explore} --set 'rule=after reads: serve'"));
    assert_eq!(code, 1, "{text}");
}
