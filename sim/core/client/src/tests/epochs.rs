//! Redirects with epochs: following newer ones and ignoring stale ones.

use super::*;
use crate::machine::epochs::MAX_IGNORED_REDIRECTS;
use crate::{Policy, RedirectEpochPolicy};
use rebound_server::valkey::Epoch;

fn says(epoch: u32, to: Addr) -> ServerResponse {
    let mut said = Epoch::FIRST;
    for _ in 1..epoch {
        said = said.next();
    }
    ServerResponse::Reply(Reply::Redirect(Redirect {
        epoch: Some(said),
        ..Redirect::new(RedirectKind::Redirect, to, ReplicationStatus::default())
    }))
}

/// A hand-over from `old` to `new` that lasts until `until`. The demoted node has the higher epoch.
fn hand_over(until: Time) -> impl FnMut(Addr, Command, Time) -> ServerResponse {
    move |addr, command, now| {
        let data = matches!(command, Command::Get(_) | Command::Set(..));
        match (data, addr) {
            (true, OLD) => says(2, NEW),
            (true, NEW) if now < until => says(1, OLD),
            _ => served(command),
        }
    }
}

fn ignored(rig: &ClientRig) -> Vec<Time> {
    let ignored = |(at, effect): &(Time, Effect)| {
        matches!(effect, Effect::Note(ClientEvent::Ignored { .. })).then_some(*at)
    };
    rig.log.iter().filter_map(ignored).collect()
}

/// Returns the end of a command that has `followed` some redirects. The ignored ones count too.
fn served_after(rig: &ClientRig, followed: u32) -> (CommandOutcome, u32, u32) {
    let received = followed + ignored(rig).len() as u32;
    (CommandOutcome::Served, received, received - 1)
}

#[test]
fn a_stale_redirect_is_retried_at_its_sender() {
    for name in [
        "warm",
        "valkey-go-redirect",
        "redisson-redirect",
        "valkey-java-redirect",
        "valkey-swift",
    ] {
        let mut rig = ClientRig::preset(name, sets(), 1);
        rig.run(ms(20_000), hand_over(ms(1_800)));
        assert_eq!(rig.ended(), [served_after(&rig, 1)], "{name}");
        assert!(!ignored(&rig).is_empty(), "{name}");
    }
}

#[test]
fn the_wait_grows_to_half_a_second_and_has_jitter() {
    let mut rig = ClientRig::preset("warm", sets(), 1);
    rig.run(ms(6_000), hand_over(ms(2_000)));
    let times = ignored(&rig);
    assert!((10..25).contains(&times.len()), "{times:?}");
    let mut gaps: Vec<Duration> = times.windows(2).map(|two| two[1].since(two[0])).collect();
    assert!(gaps.iter().all(|gap| *gap <= Duration::millis(501) + RTT));
    assert!(gaps[0] < Duration::millis(6) && gaps.iter().max() > Some(&Duration::millis(100)));
    let mut late = gaps.split_off(9);
    late.dedup();
    assert!(late.len() > 1, "not always the same");
}

#[test]
fn a_library_that_does_not_know_epochs_goes_back_and_forth() {
    let mut rig = ClientRig::preset("warm", sets(), 1);
    rig.spec.policy.epochs = RedirectEpochPolicy::Ignore;
    rig.run(ms(100), hand_over(ms(20)));
    let (outcome, hops, bounces) = rig.ended()[0];
    assert_eq!(outcome, CommandOutcome::Served);
    assert!(hops > 10 && bounces > 9, "{hops}, {bounces}");
    assert!(ignored(&rig).is_empty());
}

/// An equal epoch is stale if the address differs, and is followed if the address is the known one.
#[test]
fn equal_epochs_agree_or_are_ignored() {
    let mut rig = ClientRig::preset("warm", sets(), 1);
    rig.run(ms(500), |addr, command, now| match (command, addr) {
        (Command::Set(..), OLD) => says(2, NEW),
        (Command::Set(..), _) if now < ms(100) => says(2, OLD),
        _ => served(command),
    });
    assert_eq!(rig.ended(), [served_after(&rig, 1)]);
    let mut rig = ClientRig::new(policy_of("valkey-go-redirect"), busy(10, sets(), 10));
    rig.run(ms(100), hand_over(ms(0)));
    assert_eq!(rig.ended(), [(CommandOutcome::Served, 1, 0); 10]);
}

/// A newer redirect is followed, wherever it leads: back, if the failover was aborted.
#[test]
fn a_newer_redirect_leads_back() {
    let mut rig = ClientRig::preset("warm", sets(), 1);
    rig.run(ms(1_000), |addr, command, now| match (command, addr) {
        (Command::Set(..), OLD) if now < ms(50) => says(2, NEW),
        (Command::Set(..), NEW) if now < ms(50) => says(1, OLD),
        (Command::Set(..), NEW) => says(3, OLD),
        _ => served(command),
    });
    assert_eq!(rig.ended(), [served_after(&rig, 2)]);
}

/// An epoch that no node has any more does not block a client forever.
#[test]
fn a_stale_redirect_is_followed_after_too_many_in_a_row() {
    let mut rig = ClientRig::preset("warm", sets(), 2);
    rig.run(ms(60_000), |addr, command, now| match (command, addr) {
        (Command::Set(..), OLD) if now < ms(5) => says(9, NEW),
        (Command::Set(..), NEW) => says(1, OLD),
        _ => served(command),
    });
    assert_eq!(ignored(&rig).len(), MAX_IGNORED_REDIRECTS as usize);
    let ended = rig.ended();
    assert_eq!(ended[0], served_after(&rig, 2));
    assert_eq!(ended[1], (CommandOutcome::Served, 0, 0));
}

/// `redirect_deadline` also limits the time spent ignoring redirects.
#[test]
fn the_redirect_deadline_applies() {
    let mut rig = ClientRig::preset("warm", sets(), 1);
    rig.spec.policy = Policy {
        redirect_deadline: Some(Duration::millis(200)),
        ..rig.spec.policy.clone()
    };
    rig.run(ms(5_000), hand_over(ms(4_000)));
    assert_eq!(rig.ended()[0].0, CommandOutcome::Redirect);
}
