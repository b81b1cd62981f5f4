//! Counts visits in a store and in a database, with the SDK for Spin 2, as its file server has it.

use anyhow::Context;
use spin_sdk::http::{self, Request, Response};
use spin_sdk::key_value::Store;
use spin_sdk::sqlite::{Connection, Value};
use spin_sdk::{http_component, variables};

#[http_component]
async fn visit(request: Request) -> anyhow::Result<Response> {
    let path = request.header("spin-path-info").and_then(|h| h.as_str()).context("no spin-path-info")?;
    println!("visit of {path}");

    let store = Store::open_default()?;
    store.set(path, b"seen")?;
    let keys = store.get_keys()?.join(",");

    let db = Connection::open_default()?;
    db.execute("CREATE TABLE IF NOT EXISTS visits (path TEXT)", &[])?;
    db.execute("INSERT INTO visits VALUES (?)", &[Value::Text(path.into())])?;
    let rows = db.execute("SELECT path FROM visits", &[])?.rows.len();

    let greeting = variables::get("greeting")?;
    let fetched: Response = http::send(Request::get(variables::get("upstream")?)).await?;
    Ok(Response::new(200, format!("{greeting} keys={keys} rows={rows} fetched={}", String::from_utf8_lossy(fetched.body()))))
}
