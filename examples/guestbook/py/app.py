"""Keeps entries in the cluster's SQL database. docs/reference/sql-drivers.md says how to build it."""

from componentize_py_types import Err
from flask import Flask, request
from wit_world.imports.sqlite import Connection, Value_Text

import wasi_http

app = Flask(__name__)
IncomingHandler = wasi_http.serve(app)


def database():
    db = Connection.open("default")
    db.execute("CREATE TABLE IF NOT EXISTS entries (id INTEGER PRIMARY KEY, text TEXT NOT NULL)", [])
    return db


@app.post("/guestbook")
def add():
    with database() as db:
        db.execute("INSERT INTO entries (text) VALUES (?)", [Value_Text(request.get_data(as_text=True))])
        return {"id": db.last_insert_rowid()}, 201


@app.get("/guestbook")
def entries():
    with database() as db:
        found = db.execute("SELECT id, text FROM entries ORDER BY id DESC LIMIT 100", [])
        return [{name: v.value for name, v in zip(found.columns, row.values)} for row in found.rows]


@app.errorhandler(Err)
def failure(e):
    return f"{e.value}\n", 500, {"Content-Type": "text/plain"}
