//! The blocking API of redis-rs in a failover of `rebound serve`. It has no option for a client
//! name. Outside a cluster, the application must connect again by itself.

use std::thread::sleep;

use client_examples::{Calls, Kind, commands, pauses, setting, timeout};
use redis::cluster::ClusterClient;
use redis::sentinel::{SentinelClient, SentinelServerType};
use redis::{Client, Commands, Connection, RedisError, RedisResult};

fn main() -> RedisResult<()> {
    let node = format!("redis://{}:{}", setting("HOST"), setting("PORT"));
    match setting("MODE").as_str() {
        "cluster" => {
            let mut builder = ClusterClient::builder([node]);
            if let Some(limit) = timeout("response_timeout") {
                builder = builder.response_timeout(limit);
            }
            if let Some(limit) = timeout("connection_timeout") {
                builder = builder.connection_timeout(limit);
            }
            let client = builder.build()?;
            run(|| client.get_connection(), |_| false);
        }
        "sentinel" => {
            let sentinels = setting("SENTINELS");
            let urls = sentinels.split(',').map(|at| format!("redis://{at}"));
            let role = SentinelServerType::Master;
            let mut client = SentinelClient::build(urls.collect(), setting("SERVICE"), None, role)?;
            run(|| client.get_connection().and_then(configure), |_| true);
        }
        _ => {
            let client = Client::open(node)?;
            run(
                || {
                    timeout("get_connection_with_timeout")
                        .map_or_else(
                            || client.get_connection(),
                            |limit| client.get_connection_with_timeout(limit),
                        )
                        .and_then(configure)
                },
                |error| error.is_unrecoverable_error() || error.is_timeout(),
            );
        }
    }
    Ok(())
}

fn configure(connection: Connection) -> RedisResult<Connection> {
    connection.set_read_timeout(timeout("set_read_timeout"))?;
    Ok(connection)
}

fn run<C: Commands>(
    mut connect: impl FnMut() -> RedisResult<C>,
    reconnect_after: fn(&RedisError) -> bool,
) {
    let mut calls = Calls::open();
    let mut pause = pauses();
    let mut kept = None;
    for (kind, key) in commands() {
        calls.start(kind, &key);
        if let Ok(mut connection) = kept.take().map_or_else(&mut connect, Ok) {
            let result: RedisResult<Option<String>> = match kind {
                Kind::Set => connection.set(&key, &key),
                Kind::Get => connection.get(&key),
            };
            calls.end(kind, &key, result.as_ref().map_err(code_of));
            if !result.as_ref().is_err_and(reconnect_after) {
                kept = Some(connection);
            }
        } else {
            calls.end(kind, &key, Err("UNREACHABLE"));
        }
        sleep(pause());
    }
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
