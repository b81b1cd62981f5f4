//! Notes, as rows of the database.

use std::sync::{Arc, Mutex};

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{delete, get};
use axum::{Json, Router};
use rusqlite::{Connection, Row};
use serde::{Deserialize, Serialize};

use crate::error::Error;

const MAX_TEXT: usize = 500; // characters

type Db = State<Arc<Mutex<Connection>>>;

/// Returns the routes for notes.
pub fn router(db: Connection) -> Router {
    Router::new()
        .route("/api/notes", get(list).post(add))
        .route("/api/notes/{id}", delete(remove))
        .with_state(Arc::new(Mutex::new(db)))
}

#[derive(Serialize)]
struct Note {
    id: i64,
    text: String,
}

#[derive(Deserialize)]
struct NewNote {
    text: String,
}

fn note(row: &Row) -> rusqlite::Result<Note> {
    Ok(Note {
        id: row.get(0)?,
        text: row.get(1)?,
    })
}

async fn list(State(db): Db) -> Result<Json<Vec<Note>>, Error> {
    let db = db.lock()?;
    let mut query = db.prepare_cached("SELECT id, text FROM notes ORDER BY id DESC LIMIT 100")?;
    let notes = query.query_map([], note)?.collect::<Result<_, _>>()?;
    Ok(Json(notes))
}

async fn add(State(db): Db, Json(new): Json<NewNote>) -> Result<(StatusCode, Json<Note>), Error> {
    let text = new.text.trim().to_owned();
    if !(1..=MAX_TEXT).contains(&text.chars().count()) {
        let message = format!("a note needs a text of 1 to {MAX_TEXT} characters");
        return Err(Error(StatusCode::BAD_REQUEST, message));
    }
    let db = db.lock()?;
    db.execute("INSERT INTO notes (text) VALUES (?)", [&text])?;
    let id = db.last_insert_rowid();
    Ok((StatusCode::CREATED, Json(Note { id, text })))
}

async fn remove(State(db): Db, Path(id): Path<i64>) -> Result<StatusCode, Error> {
    if db.lock()?.execute("DELETE FROM notes WHERE id = ?", [id])? == 0 {
        return Err(Error(StatusCode::NOT_FOUND, "there is no such note".into()));
    }
    Ok(StatusCode::NO_CONTENT)
}
