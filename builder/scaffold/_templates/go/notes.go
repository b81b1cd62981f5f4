package main

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"strings"
	"unicode/utf8"
)

const (
	maxText = 500      // characters
	maxBody = 64 << 10 // bytes
)

type note struct {
	ID   int64  `json:"id"`
	Text string `json:"text"`
}

// notes is the API. It keeps all state in the database, because several instances of it run.
type notes struct{ db *sql.DB }

func (api notes) list(w http.ResponseWriter, r *http.Request) {
	rows, err := api.db.QueryContext(r.Context(), "SELECT id, text FROM notes ORDER BY id DESC LIMIT 100")
	if err != nil {
		fail(w, err)
		return
	}
	defer rows.Close()
	all := []note{}
	for rows.Next() {
		var n note
		if err := rows.Scan(&n.ID, &n.Text); err != nil {
			fail(w, err)
			return
		}
		all = append(all, n)
	}
	if err := rows.Err(); err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusOK, all)
}

func (api notes) add(w http.ResponseWriter, r *http.Request) {
	var n note
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&n)
	n.Text = strings.TrimSpace(n.Text)
	if err != nil || n.Text == "" || utf8.RuneCountInString(n.Text) > maxText {
		reject(w, http.StatusBadRequest, fmt.Sprintf("a note needs a text of 1 to %d characters, in JSON", maxText))
		return
	}
	err = api.db.QueryRowContext(r.Context(), "INSERT INTO notes (text) VALUES (?) RETURNING id", n.Text).Scan(&n.ID)
	if err != nil {
		fail(w, err)
		return
	}
	reply(w, http.StatusCreated, n)
}

func (api notes) delete(w http.ResponseWriter, r *http.Request) {
	row := api.db.QueryRowContext(r.Context(), "DELETE FROM notes WHERE id = ? RETURNING id", r.PathValue("id"))
	switch err := row.Scan(new(int64)); {
	case errors.Is(err, sql.ErrNoRows):
		reject(w, http.StatusNotFound, "there is no such note")
	case err != nil:
		fail(w, err)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}

func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(body); err != nil {
		log.Printf("send the response: %v", err)
	}
}

func reject(w http.ResponseWriter, status int, message string) {
	reply(w, status, map[string]string{"error": message})
}

// fail logs the cause, and keeps it from the client.
func fail(w http.ResponseWriter, cause error) {
	log.Print(cause)
	reject(w, http.StatusInternalServerError, "the request failed; see the app's log")
}
