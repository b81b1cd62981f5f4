//! Passes questions on to the API of a language model, and streams the answers.
//! docs/reference/building-guests.md says how to build it.

use std::env;

use serde_json::{Value, json};
use wstd::http::{Body, Client, Error, Request, Response};

#[wstd::http_server]
async fn main(mut request: Request<Body>) -> Result<Response<Body>, Error> {
    let asked: Value = request.body_mut().json().await?;
    let body = json!({
        "model": env::var("MODEL")?,
        "stream": true,
        "messages": [{ "role": "user", "content": asked["question"] }],
    });
    let request = Request::post(env::var("API_URL")?)
        .header("Content-Type", "application/json")
        .header("Authorization", format!("Bearer {}", env::var("API_KEY")?))
        .body(Body::from_json(&body)?)?;
    Client::new().send(request).await
}
