//! The errors of the API.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde_json::json;

/// A status, and a message for the client.
pub struct Error(pub StatusCode, pub String);

/// Logs the cause, and keeps it from the client.
impl<E: std::error::Error> From<E> for Error {
    fn from(cause: E) -> Self {
        eprintln!("{cause}");
        let message = "the request failed; see the app's log".into();
        Error(StatusCode::INTERNAL_SERVER_ERROR, message)
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        (self.0, Json(json!({ "error": self.1 }))).into_response()
    }
}
