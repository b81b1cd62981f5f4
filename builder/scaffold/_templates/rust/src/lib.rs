//! A JSON API that keeps notes in a database.

mod db;
#[cfg(test)]
mod tests;

use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get};
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use serde_json::json;

const MAX_TEXT: usize = 500; // characters

#[cfg(target_os = "wasi")]
#[wstd_axum::http_server]
fn main() -> Router {
    router()
}

/// Returns the routes of the API.
pub fn router() -> Router {
    Router::new()
        .route("/api/notes", get(list_notes).post(add_note))
        .route("/api/notes/{id}", delete(delete_note))
}

#[derive(Serialize, Deserialize)]
struct Note {
    id: i64,
    text: String,
}

#[derive(Deserialize)]
struct NewNote {
    text: String,
}

async fn list_notes() -> Result<Json<Vec<Note>>, Error> {
    let notes = db::query("SELECT id, text FROM notes ORDER BY id DESC LIMIT 100", &[])?;
    Ok(Json(notes))
}

async fn add_note(Json(new): Json<NewNote>) -> Result<(StatusCode, Json<Note>), Error> {
    let text = new.text.trim();
    if !(1..=MAX_TEXT).contains(&text.chars().count()) {
        let message = format!("a note needs a text of 1 to {MAX_TEXT} characters");
        return Err(Error(StatusCode::BAD_REQUEST, message));
    }
    let insert = "INSERT INTO notes (text) VALUES (?) RETURNING id, text";
    let note = db::query(insert, &[json!(text)])?.remove(0);
    Ok((StatusCode::CREATED, Json(note)))
}

async fn delete_note(Path(id): Path<i64>) -> Result<StatusCode, Error> {
    let delete = "DELETE FROM notes WHERE id = ? RETURNING id, text";
    if db::query::<Note>(delete, &[json!(id)])?.is_empty() {
        return Err(Error(StatusCode::NOT_FOUND, "there is no such note".into()));
    }
    Ok(StatusCode::NO_CONTENT)
}

/// A status, and a message for the client.
struct Error(StatusCode, String);

/// Logs the cause, and keeps it from the client.
impl From<anyhow::Error> for Error {
    fn from(cause: anyhow::Error) -> Self {
        eprintln!("{cause:#}");
        let message = "the request failed; see the app's log".into();
        Error(StatusCode::INTERNAL_SERVER_ERROR, message)
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        (self.0, Json(json!({ "error": self.1 }))).into_response()
    }
}
