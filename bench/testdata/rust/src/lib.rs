//! A web app that does ordinary work. It builds as a component, and with native.rs as a server.

use std::error::Error;
use std::sync::LazyLock;

use minijinja::{Environment, context};
use serde::Serialize;

#[derive(Serialize)]
struct Item {
    id: u32,
    name: String,
    price: f64,
}

const PAGE: &str = r#"<table>{% for item in items %}<tr><td>{{ item.id }}<td><a href="/i/{{ item.id }}">{{ item.name }}</a><td>{{ item.price }}{% endfor %}</table>"#;

static TEMPLATES: LazyLock<Environment> = LazyLock::new(|| {
    let mut templates = Environment::new();
    templates
        .add_template("page.html", PAGE)
        .expect("the template is valid");
    templates
});

fn items(count: u32) -> Vec<Item> {
    (0..count)
        .map(|id| Item {
            id,
            name: format!("Item <{id}> & co"),
            price: f64::from(id * 37 % 1000) / 10.0,
        })
        .collect()
}

/// Returns the body of the response for a path.
pub fn answer(path: &str) -> Result<String, Box<dyn Error + Send + Sync>> {
    Ok(match path {
        "/json" => serde_json::to_string(&items(100))?,
        "/page" => TEMPLATES
            .get_template("page.html")?
            .render(context! { items => items(100) })?,
        _ => "hello\n".into(),
    })
}

#[cfg(target_env = "p2")]
mod component {
    use wstd::http::{Body, Error, Request, Response};

    #[wstd::http_server]
    async fn main(request: Request<Body>) -> Result<Response<Body>, Error> {
        let body = super::answer(request.uri().path()).map_err(Error::from_boxed)?;
        Ok(Response::new(body.into()))
    }
}
