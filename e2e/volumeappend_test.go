//go:build all && linux

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// ledger is the app in testdata/ledger, with what its file must contain.
type ledger struct {
	t    *testing.T
	node *rig.Node
	want string
}

// Older versions store appends without the zeros after the end of the last page, and their volumes
// lack a trigger.
//
//test:nightly
func TestFilesOfOlderVersionsCanBeAppendedTo(t *testing.T) {
	t.Parallel()
	for _, commit := range []string{releasedWithVolumes, releasedWithEarlyCommits} {
		t.Run(commit, func(t *testing.T) {
			old, _ := buildReleased(t, commit)
			c := old.WithJavaScript(t).Form(t, 1, "--label", "on=old")
			l := &ledger{t: t, node: c.Any()}
			l.node.JSON(new(any), "deploy", "--timeout", "5m", "--set", "ON=on=old", filepath.Join("testdata", "ledger"))
			for _, upgraded := range []bool{false, true} {
				if upgraded {
					upgradeAll(t, c, product.WithJavaScript(t))
				}
				l.check()
				for _, size := range []int{10, 5, 5, 9000, 9000, 400_000, 100, 100} {
					l.append("/sync", size)
				}
				l.overwriteEnd(fmt.Sprint("changed ", upgraded))
				l.append("/sync", 10)
				l.append("/sync", 10)
			}
			then, had := time.Now(), l.want
			for range 5 {
				l.append("/", 100)
			}
			l.node.Kill()
			l.node.Restart()
			l.check()
			l.node.JSON(new(any), "app", "restore", "--yes", "--timeout", "5m", "--to", then.Format(time.RFC3339Nano), "ledger")
			l.want = had
			l.check()
			l.append("/", 10)
			l.check()
		})
	}
}

func (l *ledger) ask(method, path, body string) (string, error) {
	req, err := http.NewRequestWithContext(l.t.Context(), method, "http://"+l.node.IP+":8080"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s %s: %s", method, path, resp.Status)
	}
	answer, err := io.ReadAll(resp.Body)
	return string(answer), err
}

func (l *ledger) append(path string, size int) {
	l.t.Helper()
	record := strings.Repeat(fmt.Sprint(len(l.want), "\x00\xff"), size)[:size]
	if _, err := l.ask(http.MethodPost, path, record); err != nil {
		l.t.Fatal(err)
	}
	l.want += record
}

func (l *ledger) overwriteEnd(text string) {
	l.t.Helper()
	at := len(l.want) - len(text)
	if _, err := l.ask(http.MethodPut, fmt.Sprint("/", at), text); err != nil {
		l.t.Fatal(err)
	}
	l.want = l.want[:at] + text
}

func (l *ledger) check() {
	l.t.Helper()
	var got string
	rig.Wait(l.t, "the ledger", 5*time.Minute, func() (err error) {
		got, err = l.ask(http.MethodGet, "/", "")
		return err
	})
	if got != l.want {
		l.t.Fatalf("the file has %d bytes that differ from the %d answered ones", len(got), len(l.want))
	}
}
