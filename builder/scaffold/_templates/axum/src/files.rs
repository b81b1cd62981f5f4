//! Uploads, as files in a directory. They pass in pieces, so they may be larger than the memory.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use futures_util::{StreamExt, stream};

use crate::error::Error;

const PIECE: u64 = 64 << 10; // bytes
const MAX_NAME: usize = 200; // bytes

/// Has the uploads that are not complete.
const PARTIAL: &str = ".partial";

/// Returns the routes for files.
pub fn router(dir: &std::path::Path) -> io::Result<Router> {
    let partial = dir.join(PARTIAL);
    if partial.exists() {
        fs::remove_dir_all(&partial)?;
    }
    fs::create_dir_all(partial)?;
    Ok(Router::new()
        .route("/api/files/{name}", get(download).put(upload))
        .with_state(dir.to_owned()))
}

fn path_of(dir: &std::path::Path, name: &str) -> Result<PathBuf, Error> {
    if name.starts_with('.') || name.contains(['/', '\\', '\0']) || name.len() > MAX_NAME {
        let message = format!("a name has up to {MAX_NAME} bytes, no slash, and no dot in front");
        return Err(Error(StatusCode::BAD_REQUEST, message));
    }
    Ok(dir.join(name))
}

async fn upload(
    State(dir): State<PathBuf>,
    Path(name): Path<String>,
    body: Body,
) -> Result<StatusCode, Error> {
    static UPLOADS: AtomicU64 = AtomicU64::new(0);
    let path = path_of(&dir, &name)?;
    let number = UPLOADS.fetch_add(1, Ordering::Relaxed);
    let partial = Partial(dir.join(PARTIAL).join(number.to_string()));
    let mut file = File::create(&partial.0)?;
    let mut pieces = body.into_data_stream();
    while let Some(piece) = pieces.next().await {
        file.write_all(&piece?)?;
    }
    drop(file);
    fs::rename(&partial.0, path)?;
    Ok(StatusCode::CREATED)
}

/// Removes an upload that has failed, or whose client has left.
struct Partial(PathBuf);

impl Drop for Partial {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0); // a complete one has another name by now
    }
}

async fn download(
    State(dir): State<PathBuf>,
    Path(name): Path<String>,
) -> Result<impl IntoResponse, Error> {
    let file = match File::open(path_of(&dir, &name)?) {
        Err(err) if err.kind() == io::ErrorKind::NotFound => {
            return Err(Error(StatusCode::NOT_FOUND, "there is no such file".into()));
        }
        opened => opened?,
    };
    // As an attachment, an uploaded page can't run scripts in the name of this site.
    let headers = [
        (header::CONTENT_DISPOSITION, "attachment".to_owned()),
        (header::CONTENT_LENGTH, file.metadata()?.len().to_string()),
    ];
    let pieces = stream::try_unfold(file, |file| async {
        let mut piece = Vec::with_capacity(PIECE as usize);
        let size = (&file).take(PIECE).read_to_end(&mut piece)?;
        io::Result::Ok((size > 0).then_some((piece, file)))
    });
    Ok((headers, Body::from_stream(pieces)))
}
