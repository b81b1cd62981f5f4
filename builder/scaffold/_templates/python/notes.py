"""A JSON API that keeps notes in a database."""

from collections.abc import Callable
from typing import Any

from flask import Flask, abort, request
from flask.typing import ResponseReturnValue
from werkzeug.exceptions import HTTPException

MAX_TEXT = 500  # characters

# Runs a statement with an argument for each "?", and returns the rows.
Query = Callable[..., list[dict[str, Any]]]


def create_app(query: Query) -> Flask:
    """Returns the API. It keeps all state in the database, because several instances of it run."""
    app = Flask(__name__, static_folder=None)
    app.config["MAX_CONTENT_LENGTH"] = 64 * 1024

    @app.get("/api/notes")
    def list_notes() -> ResponseReturnValue:
        return query("SELECT id, text FROM notes ORDER BY id DESC LIMIT 100")

    @app.post("/api/notes")
    def add_note() -> ResponseReturnValue:
        body = request.get_json()
        text = body.get("text") if isinstance(body, dict) else None
        if not isinstance(text, str) or not 1 <= len(text.strip()) <= MAX_TEXT:
            abort(400, f"a note needs a text of 1 to {MAX_TEXT} characters")
        added = query("INSERT INTO notes (text) VALUES (?) RETURNING id, text", text.strip())
        return added[0], 201

    @app.delete("/api/notes/<note_id>")
    def delete_note(note_id: str) -> ResponseReturnValue:
        if not query("DELETE FROM notes WHERE id = ? RETURNING id", note_id):
            abort(404, "there is no such note")
        return "", 204

    @app.errorhandler(HTTPException)
    def reject(error: HTTPException) -> ResponseReturnValue:
        return {"error": error.description}, error.code or 500

    return app
