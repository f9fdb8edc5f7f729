//! The sentence of each diagnosed remedy, for a client whose library is unknown.

use rebound_diagnosis::report::ClientRemedy;

/// Returns the remedy in the terms of any library.
pub fn general_sentence(remedy: ClientRemedy) -> &'static str {
    use ClientRemedy as Remedy;

    match remedy {
        Remedy::SetTimeout => {
            "Set a connect timeout, and a read timeout above the longest blocking call. Close the \
             connection when one expires."
        }
        Remedy::ReconnectOnReadonly => {
            "Close the connection after a READONLY error, and reconnect."
        }
        Remedy::Reconnect => "Open a new connection after an error or a timeout, until one works.",
        Remedy::AskSentinelAgain => {
            "Ask a Sentinel for the primary after each connection error, timeout, READONLY and \
             +switch-master."
        }
        Remedy::RefreshSlotMap => "Fetch the slot map again after a connection error or a timeout.",
        Remedy::ResolveAgain => {
            "Look up the name for each new connection, or shorten the DNS cache."
        }
        Remedy::RestartConsumer => "Catch the consumer's errors, and pop or subscribe again.",
        Remedy::MoveConsumer => {
            "Connect the consumer to another node when its own is down, and pop or subscribe \
             there."
        }
        Remedy::FollowRedirects => "Follow each redirect to its target, with ASKING after an ASK.",
        Remedy::ReconnectOnSelfRedirect => {
            "When a redirect names the address that the client has just asked, close that \
             connection, look the name up again, and reconnect."
        }
        Remedy::FindPrimary => {
            "Find the new primary after a READONLY error. If nothing else names it, send CLIENT \
             CAPA redirect and follow each REDIRECT, which needs Valkey 8.0, or connect through a \
             name that moves with the primary."
        }
        Remedy::RetrySooner => "Shorten the longest delay between retries, and keep its jitter.",
        Remedy::PingSubscription => {
            "Give the subscriber a health check: send PING on its connection every few seconds, and \
             reconnect and subscribe again if nothing arrives for 5 s after it."
        }
        Remedy::SubscribeAtPrimary => "Subscribe again at the new primary after a failover.",
        Remedy::TryOtherSentinels => {
            "Give the client the addresses of all Sentinels, and ask the next one when one does \
             not answer."
        }
        Remedy::ReadElsewhere => {
            "When a read from a replica fails, repeat it at the primary or at another replica, and \
             stay there. The servers stop listing a lost replica only after their detection time."
        }
    }
}
