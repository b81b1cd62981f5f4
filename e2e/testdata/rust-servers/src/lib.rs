//! What the servers have in common.

use std::net::SocketAddr;

use wasmatrix_shim as _;

/// Returns the address that the variables HOST and PORT name.
pub fn address() -> SocketAddr {
    let host = std::env::var("HOST").unwrap_or("0.0.0.0".into());
    let port = std::env::var("PORT").expect("PORT");
    format!("{host}:{port}").parse().expect("an address")
}

/// Returns what each server answers at /json.
pub fn note() -> serde_json::Value {
    serde_json::json!({"id": 1, "text": "buy milk"})
}
