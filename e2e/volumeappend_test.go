//go:build all && linux

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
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

// The last page of a growing file has zeros after its end, and a trigger that older versions lack.
// The process moves between an old node, which has the data, and a new one. All commands are those
// of the old version.
//
//test:nightly
func TestOlderVersionsReadAndChangeAppendedFiles(t *testing.T) {
	t.Parallel()
	for _, commit := range []string{releasedWithVolumes, releasedWithEarlyCommits} {
		t.Run(commit, func(t *testing.T) {
			old, _ := buildReleased(t, commit)
			c := old.WithJavaScript(t).Form(t, 1, "--label", "on=old", "--node-loss-grace", "5m")
			l, newer := &ledger{t: t, node: c.Any()}, c.Node("newer")
			var join struct{ Token string }
			l.node.JSON(&join, "join-token", "--role", "agent")
			newer.Install(product)
			newer.Start("--join", l.node.IP, "--label", "new=true", "--join-token", join.Token)
			c.WaitFormed(2)
			for _, on := range []string{"on=old", "new=true", "on=old", "new=true"} {
				l.node.JSON(new(any), "deploy", "--timeout", "5m", "--set", "ON="+on, filepath.Join("testdata", "ledger"))
				l.check()
				for _, size := range []int{10, 5, 5, 9000, 9000, 400_000, 100, 100} {
					l.append("/sync", size)
				}
				l.overwriteEnd("changed " + on)
				l.append("/sync", 10)
				l.append("/sync", 10)
			}
			then, had := time.Now(), l.want
			for range 5 {
				l.append("/", 100)
			}
			newer.Kill()
			copied := filepath.Join(t.TempDir(), "copy")
			l.node.JSON(new(any), "volume", "get", "ledger.web", "/data/ledger", copied)
			if got, err := os.ReadFile(copied); string(got) != l.want {
				t.Errorf("the copy has %d bytes that differ from the %d answered ones: %v", len(got), len(l.want), err)
			}
			newer.Restart()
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
