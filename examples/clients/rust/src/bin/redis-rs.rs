//! The blocking API of redis-rs in a failover of `rebound serve`. It has no option for a client
//! name. Outside a cluster, the application must connect again by itself.

use std::thread::sleep;
use std::time::Instant;

use client_examples::{Kind, Tally, commands, pauses, setting};
use redis::cluster::ClusterClient;
use redis::sentinel::{SentinelClient, SentinelServerType};
use redis::{Client, Commands, RedisError, RedisResult};

fn main() -> RedisResult<()> {
    let node = format!("redis://{}:{}", setting("HOST"), setting("PORT"));
    match setting("MODE").as_str() {
        "cluster" => {
            let client = ClusterClient::new([node])?;
            run(|| client.get_connection(), |_| false);
        }
        "sentinel" => {
            let sentinels = setting("SENTINELS");
            let urls = sentinels.split(',').map(|at| format!("redis://{at}"));
            let role = SentinelServerType::Master;
            let mut client = SentinelClient::build(urls.collect(), setting("SERVICE"), None, role)?;
            run(|| client.get_connection(), |_| true);
        }
        _ => {
            let client = Client::open(node)?;
            run(
                || client.get_connection(),
                RedisError::is_unrecoverable_error,
            );
        }
    }
    Ok(())
}

fn run<C: Commands>(
    mut connect: impl FnMut() -> RedisResult<C>,
    reconnect_after: fn(&RedisError) -> bool,
) {
    let mut tally = Tally::default();
    let mut pause = pauses();
    let mut kept = None;
    for (kind, key) in commands() {
        let issued = Instant::now();
        if let Ok(mut connection) = kept.take().map_or_else(&mut connect, Ok) {
            let result: RedisResult<()> = match kind {
                Kind::Set => connection.set(key, "value"),
                Kind::Get => connection.get(key),
            };
            tally.count(kind, issued, result.as_ref().err().map(code_of));
            if !result.as_ref().is_err_and(reconnect_after) {
                kept = Some(connection);
            }
        } else {
            tally.count(kind, issued, Some("UNREACHABLE"));
        }
        sleep(pause());
    }
    println!("{tally}");
}

fn code_of(error: &RedisError) -> &str {
    match error.code() {
        Some("MOVED" | "ASK") => "REDIRECT",
        Some(code) => code,
        None if error.is_timeout() => "TIMEOUT",
        None if error.is_connection_refusal() => "UNREACHABLE",
        None if error.is_connection_dropped() => "DISCONNECTED",
        None => error.category(),
    }
}
