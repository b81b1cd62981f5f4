import sqlite3
import unittest
from pathlib import Path

from notes import MAX_TEXT, create_app


class NotesTest(unittest.TestCase):
    def setUp(self):
        db = sqlite3.connect(":memory:")
        db.row_factory = sqlite3.Row
        self.addCleanup(db.close)
        for migration in sorted(Path(__file__).parent.glob("migrations/*.sql")):
            db.executescript(migration.read_text(encoding="utf-8"))

        def query(statement, *args):
            return [dict(row) for row in db.execute(statement, args)]

        self.client = create_app(query).test_client()

    def test_notes_are_added_listed_and_deleted(self):
        note = {"id": 1, "text": "buy milk"}
        added = self.client.post("/api/notes", json={"text": " buy milk "})
        self.assertEqual((added.status_code, added.json), (201, note))
        self.assertEqual(self.client.get("/api/notes").json, [note])
        self.assertEqual(self.client.delete("/api/notes/1").status_code, 204)
        self.assertEqual(self.client.delete("/api/notes/1").status_code, 404)

    def test_a_note_needs_a_short_text(self):
        for text in " ", "x" * (MAX_TEXT + 1), None:
            self.assertEqual(self.client.post("/api/notes", json={"text": text}).status_code, 400)
