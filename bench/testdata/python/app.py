"""A web app that does ordinary work. It builds as a component, and gunicorn serves it as it is."""

import sys

from flask import Flask

app = Flask(__name__)
table = app.jinja_env.from_string(
    "<table>{% for item in items %}<tr><td>{{ item.id }}"
    '<td><a href="/i/{{ item.id }}">{{ item.name }}</a><td>{{ item.price }}{% endfor %}</table>'
)


def items(count: int) -> list[dict[str, object]]:
    return [{"id": n, "name": f"Item <{n}> & co", "price": n * 37 % 1000 / 10} for n in range(count)]


@app.get("/")
def hello() -> str:
    return "hello\n"


@app.get("/json")
def as_json() -> list[dict[str, object]]:
    return items(100)


@app.get("/page")
def page() -> str:
    return table.render(items=items(100))


if sys.platform == "wasi":
    import wasi_http

    IncomingHandler = wasi_http.serve(app)
