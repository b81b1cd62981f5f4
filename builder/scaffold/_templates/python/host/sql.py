"""The app's replicated database. wasmatrix.yaml grants it, and names its migrations."""

from typing import Any

from componentize_py_types import Err
from wit_world.imports import sqlite

Argument = int | float | str | bytes | None


class DatabaseError(Exception):
    """A statement has failed."""


def query(statement: str, *args: Argument) -> list[dict[str, Any]]:
    """Runs a statement with an argument for each "?", and returns the rows."""
    try:
        with sqlite.Connection.open("default") as db:
            found = db.execute(statement, [to_sql(arg) for arg in args])
    except Err as e:
        raise DatabaseError(f"{statement}: {e.value}") from None
    rows = ([getattr(value, "value", None) for value in row.values] for row in found.rows)
    return [dict(zip(found.columns, row, strict=True)) for row in rows]


def to_sql(arg: Argument) -> sqlite.Value:
    match arg:
        case None:
            return sqlite.Value_Null()
        case int():
            return sqlite.Value_Integer(arg)
        case float():
            return sqlite.Value_Real(arg)
        case str():
            return sqlite.Value_Text(arg)
        case bytes():
            return sqlite.Value_Blob(arg)
    raise TypeError(f"SQLite has no type for {type(arg).__name__}")
