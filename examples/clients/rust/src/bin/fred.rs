//! fred in a failover of `rebound serve`.

use client_examples::{Calls, Kind, commands, pauses, setting, timeout};
use fred::prelude::*;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let config = Config {
        server: servers()?,
        ..Config::default()
    };
    let client = Builder::from_config(config)
        .with_connection_config(|connection| {
            connection.auto_client_setname = true;
            connection.unresponsive.max_timeout = timeout("unresponsive.max_timeout");
            if let Some(limit) = timeout("connection_timeout") {
                connection.connection_timeout = limit;
            }
            if let Some(limit) = timeout("internal_command_timeout") {
                connection.internal_command_timeout = limit;
            }
        })
        // Without a policy, fred never reconnects.
        .set_policy(ReconnectPolicy::default())
        .build()?;
    client.init().await?;

    let mut calls = Calls::open();
    let mut pause = pauses();
    for (kind, key) in commands() {
        calls.start(kind, &key);
        let result: Result<Option<String>, Error> = match kind {
            Kind::Set => client.set(&key, &key, None, None, false).await,
            Kind::Get => client.get(&key).await,
        };
        calls.end(kind, &key, result.as_ref().map_err(code_of));
        tokio::time::sleep(pause()).await;
    }
    Ok(())
}

fn servers() -> Result<ServerConfig, Error> {
    let (host, port) = (setting("HOST"), setting("PORT").parse()?);
    Ok(match setting("MODE").as_str() {
        "cluster" => ServerConfig::new_clustered(vec![(host, port)]),
        "sentinel" => ServerConfig::Sentinel {
            hosts: setting("SENTINELS")
                .split(',')
                .map(Server::try_from)
                .collect::<Result<_, _>>()?,
            service_name: setting("SERVICE"),
        },
        _ => ServerConfig::new_centralized(host, port),
    })
}

fn code_of(error: &Error) -> &str {
    let text = error.details();
    match (error.kind(), text.split_once(' ')) {
        (_, Some((code @ ("READONLY" | "CLUSTERDOWN"), _))) => code,
        (ErrorKind::Timeout, _) => "TIMEOUT",
        (ErrorKind::Routing, _) => "UNREACHABLE",
        (ErrorKind::IO | ErrorKind::Canceled, _) => "DISCONNECTED",
        _ => text,
    }
}
