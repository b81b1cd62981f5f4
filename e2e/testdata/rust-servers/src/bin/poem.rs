//! JSON with poem.

use poem::listener::TcpListener;
use poem::web::Json;
use poem::{Route, Server, get, handler};

#[handler]
fn json() -> Json<serde_json::Value> {
    Json(servers::note())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let app = Route::new().at("/json", get(json));
    let listener = TcpListener::bind(servers::address());
    Server::new(listener).run(app).await
}
