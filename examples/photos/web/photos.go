package main

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/coder/websocket"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmhttp"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

var files = wasmatrix.Blobs("blob")

func list(w http.ResponseWriter, r *http.Request, _ string) error {
	var photos string
	if err := db.QueryRowContext(r.Context(), `SELECT json_group_array(json_object('id', id, 'user', user, 'state', state))
		FROM (SELECT * FROM photos ORDER BY rowid DESC LIMIT 100)`).Scan(&photos); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	_, err := io.WriteString(w, photos)
	return err
}

// upload stores a photo. Its row and its job are in one transaction, so both exist or neither does.
func upload(w http.ResponseWriter, r *http.Request, user string) error {
	id, kind := rand.Text(), r.Header.Get("Content-Type")
	if kind != "image/jpeg" && kind != "image/png" || r.ContentLength < 1 || r.ContentLength > 30<<20 {
		return refuse(w, http.StatusBadRequest, "Choose a JPEG or PNG of up to 30 MiB.")
	}
	if _, err := files.Put(id+"/full", r.Body, &wasmatrix.PutOptions{ContentType: kind}); err != nil {
		return err
	}
	tx, err := db.BeginTx(r.Context(), nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // it fails after the commit
	if _, err := tx.ExecContext(r.Context(), "INSERT INTO photos (id, user) VALUES (?, ?)", id, user); err != nil {
		return err
	}
	if _, err := wasmsql.SendJob(r.Context(), tx, wasmatrix.Queue("queue", "thumbnails"), []byte(id)); err != nil {
		return err
	}
	return tx.Commit()
}

// download names a file, and the node sends it.
func download(w http.ResponseWriter, r *http.Request, _ string) error {
	w.Header().Set("Cache-Control", "private, max-age=86400")
	return wasmhttp.ServeBlob(w, files, r.PathValue("id")+"/"+r.PathValue("size"))
}

// news tells a browser when to list the photos again. Messages can be lost when a host fails, so it
// also does that after 20 seconds without one.
func news(w http.ResponseWriter, r *http.Request, _ string) error {
	changes, err := wasmatrix.Messaging("messaging").SubscribeEach("photos.changed")
	if err != nil {
		return err
	}
	browser, err := websocket.Accept(w, r, nil)
	if err != nil {
		return nil // Accept has answered
	}
	defer browser.CloseNow() //nolint:errcheck // the browser may be gone
	open := browser.CloseRead(r.Context())
	for browser.Write(open, websocket.MessageText, []byte("changed")) == nil {
		wait, cancel := context.WithTimeout(open, 20*time.Second)
		_, err := changes.ReceiveContext(wait)
		if cancel(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	return nil
}
