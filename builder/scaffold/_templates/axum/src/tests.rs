//! These tests run on your machine, with the data in a temporary directory.

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::Request;
use tower::ServiceExt;

/// Returns the status and the body of the response to a request.
async fn call(app: &Router, method: &str, path: &str, body: &str) -> (u16, String) {
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header("content-type", "application/json")
        .body(Body::from(body.to_owned()))
        .unwrap();
    let response = app.clone().oneshot(request).await.unwrap();
    let status = response.status().as_u16();
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    (status, String::from_utf8(body.to_vec()).unwrap())
}

#[tokio::test]
async fn notes_outlast_a_restart() {
    let data = tempfile::tempdir().unwrap();
    let app = crate::router(data.path()).unwrap();
    let (status, _) = call(&app, "POST", "/api/notes", r#"{"text": "buy milk"}"#).await;
    assert_eq!(status, 201);
    let (status, _) = call(&app, "POST", "/api/notes", r#"{"text": " "}"#).await;
    assert_eq!(status, 400);
    drop(app);

    let app = crate::router(data.path()).unwrap();
    let (_, notes) = call(&app, "GET", "/api/notes", "").await;
    assert_eq!(notes, r#"[{"id":1,"text":"buy milk"}]"#);
    assert_eq!(call(&app, "DELETE", "/api/notes/1", "").await.0, 204);
    assert_eq!(call(&app, "DELETE", "/api/notes/1", "").await.0, 404);
}

#[tokio::test]
async fn uploads_stay_in_their_directory() {
    let data = tempfile::tempdir().unwrap();
    let app = crate::router(data.path()).unwrap();
    let content = "a long file ".repeat(20_000);
    assert_eq!(call(&app, "PUT", "/api/files/a.txt", &content).await.0, 201);
    assert!(call(&app, "GET", "/api/files/a.txt", "").await == (200, content));
    assert_eq!(call(&app, "GET", "/api/files/b.txt", "").await.0, 404);
    assert_eq!(call(&app, "GET", "/api/files/..%2Fapp.db", "").await.0, 400);
}
