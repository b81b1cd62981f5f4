//! Serves the app with axum. File descriptor 3 is a socket.

use std::net::TcpListener;
use std::os::fd::FromRawFd;

use axum::http::{StatusCode, Uri};

async fn handle(uri: Uri) -> Result<String, (StatusCode, String)> {
    work::answer(uri.path()).map_err(|e| (StatusCode::INTERNAL_SERVER_ERROR, e.to_string()))
}

#[tokio::main]
async fn main() -> std::io::Result<()> {
    // SAFETY: the benchmark passes a socket, and nothing else uses the descriptor.
    let listener = unsafe { TcpListener::from_raw_fd(3) };
    listener.set_nonblocking(true)?;
    let app = axum::Router::new().fallback(handle);
    axum::serve(tokio::net::TcpListener::from_std(listener)?, app).await
}
