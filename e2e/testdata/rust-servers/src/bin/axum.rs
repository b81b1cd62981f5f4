//! JSON, a WebSocket that echoes, and a route that needs a thread.

use std::net::SocketAddr;

use axum::extract::WebSocketUpgrade;
use axum::response::Response;
use axum::routing::{get, post};
use axum::serve::Listener;
use axum::{Json, Router};
use tokio::io::BufWriter;
use tokio::net::{TcpListener, TcpStream};

/// Sends a response in one write. WASI has neither vectored writes nor TCP_NODELAY, so in wasmtime
/// the body would wait 40 ms for the acknowledgement of the head.
struct Buffered(TcpListener);

impl Listener for Buffered {
    type Io = BufWriter<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        let (stream, peer) = Listener::accept(&mut self.0).await;
        (BufWriter::with_capacity(512, stream), peer)
    }

    fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

async fn echo(upgrade: WebSocketUpgrade) -> Response {
    let upgrade = upgrade.read_buffer_size(4 << 10); // the default is 128 KiB for each client
    upgrade.on_upgrade(|mut socket| async move {
        while let Some(Ok(message)) = socket.recv().await {
            if socket.send(message).await.is_err() {
                break;
            }
        }
    })
}

async fn blocking() -> &'static str {
    tokio::task::spawn_blocking(|| "done").await.unwrap()
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let app = Router::new()
        .route("/json", get(async || Json(servers::note())))
        .route("/socket", get(echo))
        .route("/blocking", post(blocking));
    let listener = TcpListener::bind(servers::address()).await?;
    axum::serve(Buffered(listener), app).await
}
