//! Every preset's distinguishing parameters, pinned.

use super::*;
use crate::presets::Citation;

#[test]
fn names_are_unique_and_every_preset_is_sound() {
    let mut names: Vec<_> = PRESETS
        .iter()
        .flat_map(|preset| preset.aliases.iter().chain([&preset.name]))
        .collect();
    let all = names.len();
    names.sort();
    names.dedup();
    assert_eq!(names.len(), all);
    for preset in PRESETS {
        ClientSpec::new(preset.policy(), Workload::default(), 2)
            .unwrap_or_else(|error| panic!("{}: {error}", preset.name));
    }
    assert!(preset("no such library").is_none());
    assert_eq!(PRESETS[0].name, "warm");
}

#[test]
fn a_plain_name_lacks_the_option_of_its_redirect_name() {
    for name in ["valkey-go", "rueidis", "valkey-py", "redisson"] {
        assert!(!policy_of(name).capa, "{name}");
        assert!(policy_of(&format!("{name}-redirect")).capa, "{name}");
    }
    assert_eq!(policy_of("valkey-java").redirect, RedirectAction::Surface);
    assert_eq!(
        policy_of("valkey-java-redirect").redirect,
        RedirectAction::Follow
    );

    // In valkey-go, one option declares the capability and follows redirects.
    let with_capability = Policy {
        capa: true,
        ..policy_of("valkey-go")
    };
    assert_eq!(with_capability, policy_of("valkey-go-redirect"));
}

#[test]
fn warm_follows_at_once_without_limit() {
    let warm = policy_of("warm");
    assert_eq!(
        (warm.reach, warm.scope),
        (RedirectConnectionMode::Warm, RedirectScope::Client)
    );
    assert_eq!(warm.max_redirects, None);
    assert_eq!(warm.redirect_delay, Backoff::NONE);
    assert!(warm.capa && warm.warm_up);
}

#[test]
fn p1_dials_for_every_redirect_and_lingers() {
    let go = policy_of("valkey-go-redirect");
    assert_eq!(go, policy_of("rueidis-redirect"));
    assert_eq!(
        (go.reach, go.scope),
        (RedirectConnectionMode::Dial, RedirectScope::Client)
    );
    assert_eq!(go.max_redirects, None);
    assert_eq!(go.linger, Duration::secs(5));
    assert_eq!(go.dial_timeout, Duration::secs(5));
    assert_eq!(go.command_timeout, Some(Duration::secs(10)));
    assert_eq!(
        go.dial_backoff.bounds(0),
        (Duration(2_010), Duration(3_990))
    );
    assert_eq!(go.dial_backoff.bounds(40).1, Duration::secs(1));
    assert_eq!(go.batch, PipelineResendScope::Whole);
    assert!(!go.stale_filter && go.resubscribe && !go.notices_close);
    assert_eq!(go.retry_commands, RetryableCommands::Reads);
}

#[test]
fn p2_renews_its_pool_in_few_attempts() {
    let java = policy_of("valkey-java-redirect");
    assert_eq!(java.reach, RedirectConnectionMode::NewPool);
    assert_eq!(java.max_redirects, Some(4), "five attempts");
    assert_eq!(java.redirect_deadline, Some(Duration::secs(10)));
    assert_eq!(java.command_timeout, Some(Duration::secs(2)));
    assert!(java.stale_filter && !java.follow_transactions && !java.follow_pipelines);
    let patient = policy_of("valkey-java-60");
    assert_eq!(patient.max_redirects, Some(59));
    assert_eq!(patient.redirect_deadline, Some(Duration::secs(60)));
}

#[test]
fn p3_sleeps_at_least_1_28_s_before_each_of_16_follows() {
    let swift = policy_of("valkey-swift");
    assert_eq!(swift.max_redirects, Some(16));
    for k in 0..=7 {
        assert_eq!(swift.redirect_delay.bounds(k).1, Duration::millis(1_280));
    }
    assert_eq!(swift.redirect_delay.bounds(8).1, Duration::millis(2_560));
    assert_eq!(swift.redirect_delay.bounds(15).1, Duration::millis(327_680));
    assert_eq!(swift.command_timeout, Some(Duration::secs(30)));
    assert_eq!(
        (swift.reach, swift.scope),
        (RedirectConnectionMode::Warm, RedirectScope::Client)
    );
}

#[test]
fn p4_moves_commands_and_not_the_client() {
    let redisson = policy_of("redisson-redirect");
    assert_eq!(redisson.scope, RedirectScope::Command);
    assert_eq!(redisson.max_redirects, None);
    assert_eq!(redisson.command_timeout, Some(Duration::secs(3)));
    let ErrorAction::Retry { attempts, backoff } = redisson.on_readonly else {
        panic!("retries READONLY");
    };
    assert_eq!((attempts, backoff.low), (4, Duration::secs(1)));
    assert_eq!(backoff.bounds(3).1, Duration::secs(2));
    assert!(!redisson.same_node_only);
    assert!(policy_of("redisson-single-redirect").same_node_only);
}

#[test]
fn p5_caps_its_hops() {
    for (name, cap) in [
        ("cap-1", 1),
        ("cap-3", 3),
        ("jedis-moved", 4),
        ("cap-5", 5),
        ("redis-py-moved", 15),
        ("cap-16", 16),
    ] {
        assert_eq!(
            policy_of(name),
            Policy {
                max_redirects: Some(cap),
                ..policy_of("warm")
            }
        );
    }
}

#[test]
fn p6_knows_no_redirects() {
    let go = policy_of("go-redis");
    assert!(!go.capa);
    let ErrorAction::Reconnect { attempts, backoff } = go.on_readonly else {
        panic!("retries READONLY on a new connection");
    };
    assert_eq!((attempts, backoff.low), (3, Duration::millis(10)));
    assert_eq!(backoff.bounds(20).1, Duration::secs(1));
    assert_eq!(go.on_loading, Some(go.on_noreplicas));
    assert_eq!(go.on_noreplicas, ErrorAction::Retry { attempts, backoff });
    assert_eq!(go.dial_attempts, Some(5));
    assert_eq!(policy_of("go-redis-9.22").dial_attempts, Some(20));
    assert_eq!(policy_of("no-capa").on_readonly, ErrorAction::Surface);
    assert!(!policy_of("no-capa").capa);
    let rediscover = policy_of("no-capa-rediscover");
    assert!(matches!(
        rediscover.on_readonly,
        ErrorAction::Rediscover { .. }
    ));
    assert_eq!(rediscover.refresh, None);
}

/// Each library has its own reply timeout, timeout action, unsent timeout and resend limit.
#[test]
fn libraries_without_the_capability_differ_in_their_limits() {
    let limits = |name: &str| {
        let policy = policy_of(name);
        assert!(!policy.capa);
        assert_eq!(policy.on_readonly, ErrorAction::Surface, "{name}");
        (
            policy.command_timeout,
            policy.on_timeout,
            policy.unsent_timeout,
            policy.timeout_resends,
        )
    };
    let (close, keep) = (TimeoutAction::Close, TimeoutAction::Keep);
    let (minute, quarter) = (Duration::secs(60), Duration::millis(250));
    assert_eq!(limits("ioredis"), (None, keep, None, None));
    let five = Some(Duration::secs(5));
    assert_eq!(limits("node-redis"), (None, keep, five, Some(0)));
    let two = Some(Duration::secs(2));
    assert_eq!(limits("jedis"), (two, close, None, Some(0)));
    assert_eq!(limits("lettuce"), (Some(minute), keep, Some(minute), None));
    let glide = (Some(quarter), keep, Some(quarter), Some(0));
    assert_eq!(limits("valkey-glide"), glide);
    assert_eq!(limits("redis-py"), (five, close, None, Some(10)));
    assert_eq!(limits("fred"), (None, close, None, Some(2)));
    assert_eq!(limits("redis-rs"), (None, close, None, Some(0)));
    assert_eq!(policy_of("hiredis"), policy_of("redis-rs"));
    assert_eq!(policy_of("ioredis").dial_attempts, Some(20));
    let waits = |name: &str, k| {
        let (shortest, longest) = policy_of(name).dial_backoff.bounds(k);
        (shortest.0 / 1_000_000, longest.0 / 1_000_000)
    };
    assert_eq!(
        [waits("ioredis", 0), waits("ioredis", 9)],
        [(50, 250), (5_000, 5_200)]
    );
    assert_eq!(
        [waits("iovalkey", 2), waits("iovalkey", 99)],
        [(150, 150), (2_000, 2_000)]
    );
    assert_eq!(waits("node-redis", 9), (2_000, 2_200));
    assert_eq!(
        [waits("lettuce", 0), waits("lettuce", 20)],
        [(100, 100), (30_000, 30_000)]
    );
    assert_eq!(
        [waits("valkey-glide", 4), waits("valkey-glide", 9)],
        [(2_560, 3_840), (3_200, 3_200)]
    );
}

#[test]
fn p7_asks_for_the_role() {
    let swift = policy_of("valkey-swift-refresh");
    assert_eq!(swift.refresh, Some(Duration::secs(30)));
    assert_eq!(swift.refresh_delay, Backoff::NONE);
    let go = policy_of("valkey-go-failover");
    assert!(!go.capa && matches!(go.on_readonly, ErrorAction::Rediscover { .. }));
    let patient = policy_of("rediscover");
    assert_eq!(patient.refresh, Some(Duration::secs(1)));
    assert_eq!(patient.refresh_delay.bounds(0).1, Duration::millis(1_280));
}

#[test]
fn p8_surfaces() {
    for name in ["valkey-py-redirect", "valkey-java"] {
        let policy = policy_of(name);
        assert!(policy.capa);
        assert_eq!(policy.redirect, RedirectAction::Surface);
        assert_eq!(policy.application, SurfacedRedirectHandling::GiveUp);
    }
    assert_eq!(
        policy_of("valkey-java").command_timeout,
        Some(Duration::secs(2))
    );
    assert_eq!(policy_of("valkey-py-redirect").command_timeout, None);
    assert!(matches!(
        policy_of("valkey-py-retry").application,
        SurfacedRedirectHandling::Retry { attempts: 10, .. }
    ));
}

#[test]
fn p9_waits_after_a_bounce() {
    let guard = policy_of("bounce-guard").bounce_guard.expect("has a guard");
    let longest: Vec<u64> = (0..10).map(|k| guard.bounds(k).1.0 / 1_000_000).collect();
    assert_eq!(longest, [2, 4, 8, 16, 32, 64, 128, 256, 500, 500]);
    assert_eq!(guard.low, Duration::millis(1));
}

#[test]
fn clusters_have_presets_of_their_own() {
    let cluster = |name: &str| policy_of(name).cluster.expect("a cluster's");
    for preset in PRESETS {
        assert_eq!(
            preset.policy().cluster.is_some(),
            preset.name.contains("-cluster"),
            "{}",
            preset.name
        );
        if preset.policy().cluster.is_some() {
            check_in_cluster(&preset.policy(), &Workload::default(), 1)
                .unwrap_or_else(|error| panic!("{}: {error}", preset.name));
        }
    }
    let second = RefreshPolicy::Within(Duration::secs(1));
    let go = cluster("valkey-go-cluster");
    assert_eq!(
        (go.on_moved, go.on_trouble, go.moved_corrects),
        (second, second, true)
    );
    assert!(!cluster("valkey-go-1.0.80-cluster").moved_corrects);
    assert_eq!(policy_of("valkey-go-cluster").max_redirects, None);
    assert_eq!(
        cluster("jedis-cluster").ask,
        SlotMapRefreshTarget::RedirectorOrSeed
    );
    assert!(go.trouble.contains(&RefreshTrigger::Tryagain));
    assert_eq!(cluster("lettuce-6-cluster").on_moved, RefreshPolicy::Never);
    let five = RefreshPolicy::AtMostEvery(Duration::secs(5));
    assert_eq!(cluster("lettuce-cluster").on_moved, five);
    assert_eq!(
        cluster("redis-py-cluster").on_moved,
        RefreshPolicy::EveryNth(5)
    );
    let redis = cluster("go-redis-cluster");
    assert_eq!(
        redis.on_moved,
        RefreshPolicy::AtMostEvery(Duration::millis(200))
    );
    assert_eq!(redis.every, Some(Duration::secs(60)));
    assert_eq!(
        policy_of("go-redis-cluster").resend_delay,
        policy_of("go-redis").resend_delay
    );
    assert_eq!(policy_of("lettuce-6-cluster").timeout_resends, None);
    let io = cluster("ioredis-cluster");
    assert_eq!(
        (io.every, io.own_address),
        (None, SelfRedirectAction::Reconnect)
    );
    assert_eq!(policy_of("ioredis-cluster").command_timeout, None);
    let glide = cluster("glide-cluster");
    assert_eq!(
        glide.on_moved,
        RefreshPolicy::AtMostEvery(Duration::secs(15))
    );
    assert!(glide.moved_promotes && cluster("redis-py-cluster").moved_promotes);
    assert_eq!(
        cluster("valkey-cli-cluster").send_to,
        InitialTargetNode::PresentNode
    );
    assert_eq!(
        policy_of("glide-cluster").command_timeout,
        Some(Duration::millis(250))
    );
}

#[test]
fn more_libraries_know_clusters() {
    let redirects = |name: &str| policy_of(name).max_redirects;
    for (name, most) in [
        ("redis-rs-cluster", Some(16)),
        ("redis-rs-async-cluster", Some(16)),
        ("node-redis-cluster", Some(16)),
        ("redisson-cluster", None),
        ("stackexchange-redis-cluster", Some(1)),
        ("fred-cluster", Some(5)),
        ("valkey-py-cluster", Some(15)),
        ("libvalkey-cluster", Some(5)),
        ("valkey-swift-cluster", Some(4)),
    ] {
        assert_eq!(redirects(name), most, "{name}");
    }
    let cluster = |name: &str| policy_of(name).cluster.expect("a cluster's");
    let rust = policy_of("redis-rs-cluster");
    assert_eq!(rust.on_readonly, cluster("redis-rs-cluster").on_tryagain);
    assert_eq!(
        cluster("redis-rs-cluster").trouble,
        [RefreshTrigger::Readonly]
    );
    let soon = policy_of("redis-rs-async-cluster").on_readonly;
    assert_ne!(soon, rust.on_readonly);
    assert_eq!(
        policy_of("node-redis-cluster").unsent_timeout,
        Some(Duration::secs(5))
    );
    assert_eq!(cluster("redisson-cluster").read_from, ReadFrom::Replicas);
    assert_eq!(
        policy_of("stackexchange-redis-cluster").on_timeout,
        TimeoutAction::Keep
    );
    let fred = cluster("fred-cluster").on_clusterdown;
    assert!(matches!(fred, ErrorAction::Reconnect { attempts: 2, .. }));
    assert_eq!(
        cluster("libvalkey-cluster").ask,
        SlotMapRefreshTarget::Redirector
    );
    assert_eq!(
        cluster("valkey-swift-cluster").every,
        Some(Duration::secs(30))
    );
}

#[test]
fn each_citation_names_a_parameter_once() {
    for preset in PRESETS {
        let parameters = preset.parameters();
        let is_hypothetical = preset.release.is_none();
        assert_eq!(preset.read.is_empty(), is_hypothetical, "{}", preset.name);

        let mut cited = Vec::new();
        let mut relatives = Vec::new();
        for citation in preset.read {
            match *citation {
                Citation::At(_, names) => cited.extend(names.split(' ')),
                Citation::OthersAt(place) => relatives.extend(place.rsplit("as in ").next()),
                Citation::SamePlacesAs(relative) => relatives.push(relative),
            }
        }

        assert!(relatives.len() <= 1, "{}", preset.name);
        for relative in relatives {
            assert!(
                crate::preset(relative).is_some(),
                "{}: {relative}",
                preset.name
            );
        }
        for (index, name) in cited.iter().enumerate() {
            let is_known = parameters.iter().any(|parameter| parameter.name == *name);
            assert!(is_known, "{}: {name}", preset.name);
            assert!(!cited[..index].contains(name), "{}: {name}", preset.name);
        }
    }
}

/// A `-moved` alias promises the redirect limit of the library's own cluster client.
#[test]
fn moved_aliases_have_the_limit_of_their_cluster_preset() {
    for alias in PRESETS.iter().flat_map(|preset| preset.aliases) {
        if let Some(library) = alias.strip_suffix("-moved") {
            let own = policy_of(&format!("{library}-cluster")).max_redirects;
            assert_eq!(policy_of(alias).max_redirects, own, "{alias}");
        }
    }
}

#[test]
fn sentinel_presets_keep_the_timeouts_of_their_library() {
    for (library, timeout) in [
        ("valkey-go", Some(10)),
        ("node-redis", None),
        ("redis-rs", None),
        ("redisson", Some(3)),
        // Sentinel's pool bypasses the defaults of the client class.
        ("valkey-py", Some(5)),
    ] {
        let policy = policy_of(&format!("{library}-sentinel"));
        assert_eq!(
            policy.command_timeout,
            timeout.map(Duration::secs),
            "{library}"
        );
    }
}

#[test]
fn libraries_have_the_same_keepalive_in_every_mode() {
    let secs = |idle, interval, count| Some(KeepalivePolicy::from_secs(idle, interval, count));
    for (library, keepalive) in [
        ("go-redis", secs(30, 5, 3)),
        ("redis-py", secs(30, 5, 3)),
        ("valkey-go", secs(1, 15, 9)),
        ("ioredis", secs(30, 1, 10)),
        ("node-redis", secs(30, 1, 10)),
        ("lettuce", secs(13, 13, 3)),
        ("iovalkey", None),
        ("valkey-py", None),
    ] {
        for mode in ["", "-cluster", "-sentinel"] {
            let name = format!("{library}{mode}");
            assert_eq!(policy_of(&name).keepalive, keepalive, "{name}");
        }
    }
    assert_eq!(policy_of("jedis-cluster").keepalive, None);
    assert_eq!(policy_of("lettuce-6-cluster").keepalive, None);
    assert_eq!(policy_of("valkey-cli-cluster").keepalive, secs(15, 5, 3));
}

#[test]
fn the_manual_names_the_release_of_each_plain_library() {
    let manual = include_str!("../../../../../docs/formats.md");
    let (_, list) = manual
        .split_once("the library's current release: ")
        .unwrap();
    let list = list.lines().next().unwrap();

    for preset in PRESETS {
        let Some(release) = preset.release else {
            continue;
        };
        let library = release
            .split(' ')
            .next()
            .unwrap()
            .to_lowercase()
            .replace('.', "-");
        if [library.clone(), format!("{library}-cluster")].contains(&preset.name.to_owned()) {
            assert!(list.contains(release), "{release}");
        }
    }
}
