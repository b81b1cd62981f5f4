use axum::body::{Body, to_bytes};
use axum::http::Request;
use serde_json::{Value, json};
use tower::ServiceExt;

/// Sends a request to the API, and returns the status and the body of the response.
async fn send(method: &str, path: &str, body: Value) -> (u16, Value) {
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header("Content-Type", "application/json")
        .body(Body::from(body.to_string()))
        .unwrap();
    let response = crate::router().oneshot(request).await.unwrap();
    let status = response.status().as_u16();
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    (status, serde_json::from_slice(&body).unwrap_or_default())
}

#[tokio::test]
async fn notes_are_added_listed_and_deleted() {
    let note = json!({ "id": 1, "text": "buy milk" });
    let added = send("POST", "/api/notes", json!({ "text": " buy milk " })).await;
    assert_eq!(added, (201, note.clone()));
    let listed = send("GET", "/api/notes", Value::Null).await;
    assert_eq!(listed, (200, json!([note])));
    assert_eq!(send("DELETE", "/api/notes/1", Value::Null).await.0, 204);
    assert_eq!(send("DELETE", "/api/notes/1", Value::Null).await.0, 404);
}

#[tokio::test]
async fn a_note_needs_a_short_text() {
    for text in [" ".to_owned(), "x".repeat(crate::MAX_TEXT + 1)] {
        let (status, _) = send("POST", "/api/notes", json!({ "text": text })).await;
        assert_eq!(status, 400);
    }
}
