//! A JSON API that keeps notes in SQLite, and uploads in a directory.

mod db;
mod error;
mod files;
mod notes;
#[cfg(test)]
mod tests;

use std::path::Path;

use axum::Router;
use tokio::net::TcpListener;
use wasmatrix_shim as _;

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let app = router(Path::new("data"))?;
    let port = std::env::var("PORT").map_or(Ok(8080), |port| port.parse::<u16>())?;
    let listener = TcpListener::bind(("0.0.0.0", port)).await?;
    Ok(axum::serve(listener, app).await?)
}

/// Returns the routes of the API, which keeps its data in a directory.
fn router(data: &Path) -> anyhow::Result<Router> {
    let uploads = files::router(&data.join("files"))?;
    let db = db::open(&data.join("app.db"))?;
    Ok(notes::router(db).merge(uploads))
}
