//! Rust's part of TestLibraries: see libraries_test.go. Its argument is the settings.

use fred::prelude::{Builder, ClientLike, Config, ReconnectPolicy, ServerConfig, SetsInterface};
use redis::cluster::ClusterClient;
use redis::sentinel::{SentinelClient, SentinelServerType};
use serde_json::Value;
use std::{error::Error, sync::LazyLock, thread, time::Duration};

type Outcome = Result<(), Box<dyn Error>>;

static SETTINGS: LazyLock<Value> = LazyLock::new(|| {
    let argument = std::env::args().nth(1).expect("an argument");
    argument.parse().expect("JSON")
});

fn pause() -> Duration {
    Duration::from_millis(SETTINGS["pause"].as_u64().expect("a number"))
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("an array")
}

fn nodes(row: &Value) -> Vec<(&str, u16)> {
    let port = |node: &Value| node["port"].as_u64().expect("a port") as u16;
    list(&row["nodes"])
        .iter()
        .map(|node| (text(&node["host"]), port(node)))
        .collect()
}

async fn run_rounds(row: &Value, mut add: impl AsyncFnMut(&str, i64) -> Outcome) -> Outcome {
    let name = text(&row["name"]);
    for (n, key) in (0..).zip(list(&row["keys"]).iter().cycle()) {
        match add(text(key), n).await {
            Ok(()) => println!("@{name} acked {n}"),
            Err(error) => println!("@{name} failed {error}"),
        }
        tokio::time::sleep(pause()).await;
    }
    Ok(())
}

async fn run_redis(row: &Value) -> Outcome {
    let nodes = nodes(row);
    let sadd = |key: &str, n: i64| redis::Cmd::sadd(key, n);
    match (text(&row["mode"]), text(&row["variant"])) {
        ("plain", _) => {
            let mut r = redis::Client::open(nodes[0])?
                .get_connection_manager()
                .await?;
            run_rounds(row, async |key, n| {
                Ok(sadd(key, n).exec_async(&mut r).await?)
            })
            .await
        }
        ("cluster", "") => {
            let mut r = ClusterClient::new(nodes)?.get_async_connection().await?;
            run_rounds(row, async |key, n| {
                Ok(sadd(key, n).exec_async(&mut r).await?)
            })
            .await
        }
        ("cluster", _) => {
            let client = ClusterClient::new(nodes)?;
            run_blocking(row, || client.get_connection()).await
        }
        _ => {
            let mut client =
                SentinelClient::build(nodes, "mymaster".into(), None, SentinelServerType::Master)?;
            run_blocking(row, || client.get_connection()).await
        }
    }
}

/// A blocking connection does not fail over, so it is replaced after an error.
async fn run_blocking<C: redis::ConnectionLike>(
    row: &Value,
    mut connect: impl FnMut() -> redis::RedisResult<C>,
) -> Outcome {
    let mut kept: Option<C> = None;
    run_rounds(row, async |key, n| {
        let mut r = kept.take().map_or_else(&mut connect, Ok)?;
        redis::Cmd::sadd(key, n).exec(&mut r)?;
        kept = Some(r);
        Ok(())
    })
    .await
}

async fn run_fred(row: &Value) -> Outcome {
    let nodes = nodes(row);
    let server = match text(&row["mode"]) {
        "plain" => ServerConfig::new_centralized(nodes[0].0, nodes[0].1),
        "cluster" => ServerConfig::new_clustered(nodes),
        _ => ServerConfig::new_sentinel(nodes, "mymaster"),
    };
    let config = Config {
        server,
        ..Config::default()
    };
    let r = Builder::from_config(config)
        .set_policy(ReconnectPolicy::default())
        .build()?;
    r.init().await?;
    run_rounds(row, async |key, n| Ok(r.sadd(key, n).await?)).await
}

/// Returns only if the client cannot connect at first.
fn run_client(row: &Value) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    match text(&row["library"]) {
        "fred" => runtime.block_on(run_fred(row)),
        _ => runtime.block_on(run_redis(row)),
    }
}

fn main() {
    thread::scope(|threads| {
        for row in list(&SETTINGS["rows"]) {
            threads.spawn(move || {
                while let Err(error) = run_client(row) {
                    println!("@{} failed {error}", text(&row["name"]));
                    thread::sleep(pause());
                }
            });
        }
    });
}
