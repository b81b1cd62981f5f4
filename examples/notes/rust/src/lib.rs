//! A JSON API that keeps notes in the cluster. docs/reference/building-guests.md says how to build it.

use serde_json::{Value, json};
use wasi::keyvalue::store::{self, Error};
use wstd::http::{self, Body, Method, Request, Response};

wit_bindgen::generate!({
    path: "../wit/deps/keyvalue",
    inline: "package example:notes; world notes { import wasi:keyvalue/store@0.2.0-draft2; }",
    generate_all,
});

#[wstd::http_server]
async fn main(request: Request<Body>) -> http::Result<Response<Body>> {
    let (request, mut body) = request.into_parts();
    let text = body.str_contents().await?;
    let (status, value) = answer(&request.method, request.uri.path(), text)
        .unwrap_or_else(|e| (500, json!({ "error": e.to_string() }))); // for example, without a grant
    Ok(Response::builder()
        .status(status)
        .header("Content-Type", "application/json")
        .body(format!("{value}\n").into())?)
}

fn answer(method: &Method, path: &str, text: &str) -> Result<(u16, Value), Error> {
    let notes = store::open("default")?;
    let name = path.trim_start_matches("/notes").trim_start_matches('/');
    if name.is_empty() {
        return Ok((200, json!(notes.list_keys(None)?.keys)));
    }
    Ok(match *method {
        Method::GET => match notes.get(name)? {
            Some(text) => (200, json!({ "text": String::from_utf8_lossy(&text) })),
            None => (404, json!({ "error": format!("there is no note {name}") })),
        },
        Method::PUT => {
            notes.set(name, text.as_bytes())?;
            (200, json!({ "text": text }))
        }
        Method::DELETE => {
            let existed = notes.exists(name)?;
            notes.delete(name)?;
            (200, json!({ "existed": existed }))
        }
        _ => (405, json!({ "error": "use GET, PUT or DELETE" })),
    })
}
