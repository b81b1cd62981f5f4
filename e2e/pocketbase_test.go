//go:build all

package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

func TestPocketBaseOutlastsItsHost(t *testing.T) {
	t.Parallel()
	app := filepath.Join("testdata", "pocketbase")
	c := product.Precompiled(t, "deploy", app).Form(t, 3)
	waitVoters(t, c, 3)
	c.Any().JSON(new(any), "deploy", "--timeout", "2m", app)

	admin := pocketBase{t: t, via: c.Any()}
	admin.token = admin.call(http.MethodPost, "_superusers/auth-with-password", "application/json",
		strings.NewReader(`{"identity": "mia@example.com", "password": "only for this test"}`)).Token
	photo := noiseOf(2 << 20)
	before := admin.addNote("before", photo)

	rig.WaitReady(t, c.Nodes()...)
	c.Get(c.Any().Inspect("pocketbase.web").NodeName).Kill()
	admin.via = c.Any()
	rig.Wait(t, "PocketBase on another host", 3*time.Minute, func() error { return answerHas(admin.via, "/api/health", "200 {") })

	for title, id := range map[string]string{"BEFORE": before, "AFTER": admin.addNote("after", photo)} {
		got := admin.call(http.MethodGet, "notes/records/"+id, "", nil)
		_, file := exchange(t, admin.via, request(t, http.MethodGet, "/api/files/notes/"+id+"/"+got.File, nil))
		if got.Title != title || file != string(photo) {
			t.Errorf("the note %s is %+v, and its file has %d bytes: %.100q", title, got, len(file), file)
		}
	}
}

// pocketBase is a client of the app in testdata/pocketbase.
type pocketBase struct {
	t     *testing.T
	via   *rig.Node
	token string
}

// addNote returns the id of the new note.
func (p pocketBase) addNote(title string, content []byte) string {
	p.t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("file", "photo.bin")
	if err != nil {
		p.t.Fatal(err)
	}
	_, err = file.Write(content)
	if err := errors.Join(err, form.WriteField("title", title), form.Close()); err != nil {
		p.t.Fatal(err)
	}
	return p.call(http.MethodPost, "notes/records", form.FormDataContentType(), &body).ID
}

func (p pocketBase) call(method, path, contentType string, body io.Reader) (answer struct{ Token, ID, Title, File string }) {
	p.t.Helper()
	r := request(p.t, method, "/api/collections/"+path, body)
	r.Header.Set("Content-Type", contentType)
	r.Header.Set("Authorization", p.token)
	resp, text := exchange(p.t, p.via, r)
	if err := json.Unmarshal([]byte(text), &answer); err != nil || resp.StatusCode != http.StatusOK {
		p.t.Fatalf("%s %s: %s: %s", method, path, resp.Status, text)
	}
	return answer
}
