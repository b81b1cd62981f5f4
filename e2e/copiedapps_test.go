//go:build all

package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// visitor is a browser that sends one request after another.
type visitor struct {
	*http.Client

	url    string
	number int
}

// ask returns the body of a response with status 200.
func (v visitor) ask(method, path, kind, body string) (string, error) {
	r, err := http.NewRequest(method, v.url+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header.Set("Content-Type", kind)
	resp, err := v.Do(r)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: status %d: %.300s", method, path, resp.StatusCode, got)
	}
	return string(got), err
}

// deployBesideVisitors gives an app two copies, and deploys its second edition. Meanwhile, each of
// several visitors repeats a visit, which must never fail. turn counts those from 1.
func (a *newApp) deployBesideVisitors(visit func(v visitor, turn int) error, deploy string) {
	t, url := a.t, a.initAndDeploy("")
	a.run(`echo "    count: 2" >>wasmatrix.yaml && wasmatrix deploy`)
	ctx, stop := context.WithCancel(t.Context())
	var visitors sync.WaitGroup
	defer visitors.Wait()
	defer stop()
	for number := range 4 {
		jar, _ := cookiejar.New(nil) // it never fails
		visitors.Go(func() {
			turn := 1
			for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; turn++ {
				if err := visit(visitor{&http.Client{Jar: jar}, url, number}, turn); err != nil {
					t.Errorf("visit %d: %v", turn, err)
					return
				}
				<-tick
			}
			t.Logf("%d visits", turn)
		})
	}
	a.run("grep -rls 'first edition' app server.js main.go | xargs sed -i 's/first edition/second edition/'; " + deploy)
	if got, err := (visitor{http.DefaultClient, url, 0}).ask(http.MethodGet, "/", "", ""); !strings.Contains(got, "second edition") {
		t.Errorf("after the deploy: %.300s, %v", got, err)
	}
	if err := rig.Want("the copies", strings.Count(a.run("wasmatrix ps -q"), "\n"), 2); err != nil {
		t.Error(err)
	}
}

//test:large
func TestLargeExpressKeepsSessionsAndUploadsWithTwoCopies(t *testing.T) {
	needNode22(t)
	nodeProject(t, "sessions", "").deployBesideVisitors(func(v visitor, turn int) error {
		content := strings.Repeat(fmt.Sprint(v.number, "/", turn, " "), 10_000)
		answer, err := v.ask(http.MethodPost, "/", "multipart/form-data; boundary=end",
			"--end\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\n"+content+"\r\n--end--\r\n")
		path, counted := strings.CutPrefix(answer, fmt.Sprint(turn, " "))
		if err != nil || !counted {
			return fmt.Errorf("the upload gives %q and %w", answer, err)
		}
		if got, err := v.ask(http.MethodGet, path, "", ""); got != content {
			return fmt.Errorf("the download gives %d bytes and %w", len(got), err)
		}
		return nil
	}, "wasmatrix deploy")
}

//test:large
func TestLargeNextJSIsDeployedWithTwoCopies(t *testing.T) {
	needNode22(t)
	app := nodeProject(t, "next", "")
	app.env = append(app.env, "NEXT_TELEMETRY_DISABLED=1")
	app.deployBesideVisitors(func(v visitor, turn int) error {
		if page, err := v.ask(http.MethodGet, "/", "", ""); !strings.Contains(page, " edition") {
			return fmt.Errorf("the page is %.300q, with %w", page, err)
		}
		got, err := v.ask(http.MethodPost, "/api", "application/json", fmt.Sprint(turn))
		if got != fmt.Sprintf(`{"got":%d}`, turn) {
			return fmt.Errorf("the API gives %q and %w", got, err)
		}
		return nil
	}, "wasmatrix deploy --build")
}

// The new migration would fail if a second copy ran it at the same time.
//
//test:large
func TestLargeGoServerMigratesOnceWithTwoCopies(t *testing.T) {
	needNode22(t)
	app := appIn(t, filepath.Join(t.TempDir(), "visits"))
	if err := os.CopyFS(app.dir, os.DirFS(filepath.Join("testdata", "migrating"))); err != nil {
		t.Fatal(err)
	}
	app.deployBesideVisitors(func(v visitor, turn int) error {
		if got, err := v.ask(http.MethodPost, fmt.Sprint("/", v.number), "", ""); got != fmt.Sprint(turn) {
			return fmt.Errorf("the count is %q, with %w", got, err)
		}
		return nil
	}, `printf '%s\n' '-- +goose Up' 'ALTER TABLE visits ADD note;' >migrations/002_note.sql && wasmatrix deploy`)
}
