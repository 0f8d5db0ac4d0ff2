use redis::{RedisResult, cluster::ClusterClient, cmd};

fn main() -> RedisResult<()> {
    let nodes = ["redis://127.0.0.1:10001", "redis://127.0.0.1:10002"];
    let r = &mut ClusterClient::new(nodes)?.get_connection()?;
    cmd("DPUT").arg(&["rust", "milk"]).exec(r)?;
    cmd("DPUT").arg(&["rust", "bread"]).exec(r)?;
    let (seen, mut siblings): (String, Vec<String>) = cmd("DGET").arg("rust").query(r)?;
    siblings.sort();
    cmd("DPUT")
        .arg(&["rust", &siblings.join(","), "CONTEXT", &seen])
        .exec(r)?;
    let cart: String = cmd("GET").arg("rust").query(r)?;
    println!("{} {cart}", siblings.len());
    Ok(())
}
