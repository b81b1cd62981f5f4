//! Counts visits in a store and in a database, with the SDK for Spin 4.

use spin_sdk::http::body::IncomingBodyExt;
use spin_sdk::http::{self, IntoResponse, Request};
use spin_sdk::key_value::Store;
use spin_sdk::sqlite::{Connection, Value};
use spin_sdk::{http_service, variables};

#[http_service]
async fn visit(request: Request) -> anyhow::Result<impl IntoResponse> {
    let path = request.headers()["spin-path-info"].to_str()?;

    let store = Store::open_default().await?;
    store.set(path, "seen").await?;
    let keys = store.get_keys().await.collect().await?.join(",");

    let db = Connection::open_default().await?;
    db.execute("CREATE TABLE IF NOT EXISTS visits (path TEXT)", []).await?.result().await?;
    db.execute("INSERT INTO visits VALUES (?)", [Value::text(path)]).await?.result().await?;
    let rows = db.execute("SELECT path FROM visits", []).await?.collect().await?.len();

    let greeting = variables::get("greeting").await?;
    let fetched = http::get(variables::get("upstream").await?).await?.into_body().bytes().await?;
    Ok(format!("{greeting} keys={keys} rows={rows} fetched={}", String::from_utf8_lossy(&fetched)))
}
