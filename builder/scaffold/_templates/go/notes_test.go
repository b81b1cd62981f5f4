package main

import (
	"database/sql"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

// newApp returns the app with a new database.
func newApp(t *testing.T) http.Handler {
	t.Helper()
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "test.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	if err := migrate(db); err != nil {
		t.Fatal(err)
	}
	return routes(db)
}

// expect sends a request, and checks the status and a part of the response.
func expect(t *testing.T, app http.Handler, method, path, body string, status int, part string) {
	t.Helper()
	w := httptest.NewRecorder()
	app.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	if w.Code != status || !strings.Contains(w.Body.String(), part) {
		t.Errorf("%s %s: got %d %s, want %d %s", method, path, w.Code, w.Body, status, part)
	}
}

func TestNotesAreAddedListedAndDeleted(t *testing.T) {
	app := newApp(t)
	expect(t, app, "POST", "/api/notes", `{"text": " buy milk "}`, 201, `{"id":1,"text":"buy milk"}`)
	expect(t, app, "GET", "/api/notes", "", 200, `[{"id":1,"text":"buy milk"}]`)
	expect(t, app, "DELETE", "/api/notes/1", "", 204, "")
	expect(t, app, "DELETE", "/api/notes/1", "", 404, "no such note")
}

func TestANoteNeedsAShortText(t *testing.T) {
	app := newApp(t)
	for _, text := range []string{" ", strings.Repeat("x", maxText+1)} {
		expect(t, app, "POST", "/api/notes", `{"text": "`+text+`"}`, 400, "needs a text")
	}
}
