//! The sentence for each remedy.

use std::fmt;

use crate::diagnosis::remedy::ClientRemedy::{self, *};

impl fmt::Display for ClientRemedy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            SetTimeout => "Set short connect and read timeouts, and reconnect when one expires.",
            ReconnectOnReadonly => "Close the connection after a READONLY error, and reconnect.",
            Reconnect => "Open a new connection after an error or a timeout, until one works.",
            AskSentinelAgain => "Ask a Sentinel for the primary after each connection error, timeout, READONLY and +switch-master.",
            RefreshSlotMap => "Fetch the slot map again after a connection error or a timeout.",
            ResolveAgain => "Look up the name for each new connection, or shorten the DNS cache.",
            RestartConsumer => "Catch the consumer's errors, and pop or subscribe again.",
            MoveConsumer => "Connect the consumer to another node when its own is down, and pop or subscribe there.",
            MakeIdempotent => "Make the write idempotent. Or do not resend it after a lost reply, and catch the error that the call then gets.",
            RepeatFirstReply => "Write in a script that stores its reply under a unique ID of the call, and returns that reply to a resend. Or do not resend after a lost reply: catch the error, and treat the outcome as unknown.",
            ReliableQueue => "Keep each job on the server until it is done, with LMOVE or a stream's consumer group.",
            FollowRedirects => "Follow each redirect to its target, with ASKING after an ASK.",
            RetrySooner => "Shorten the longest delay between retries.",
            ReloadScripts => "Load the script again after a NOSCRIPT error, or send it with EVAL.",
            PingSubscription => "Give the subscriber a health check: send PING on its connection every second, and reconnect and subscribe again if no reply comes.",
            SubscribeAtPrimary => "Subscribe again at the new primary after a failover.",
            TryOtherSentinels => "Ask the next Sentinel when one does not answer.",
            ReuseConnections => "Reuse connections, and back off between connection attempts.",
        })
    }
}
