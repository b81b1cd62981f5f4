package stories

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

const (
	// patience ends a step that hangs. No step takes nearly as long, not even on a busy machine.
	patience = 2 * time.Minute
	board    = "testdata/board"
)

var (
	product rig.Product // its nodes have the code of scripts and of the greeter
	greeter string      // the module of testdata/greeter
)

func TestMain(m *testing.M) {
	var s rig.Scope
	code := 1
	s.Do(func() {
		err := os.Setenv("WASMATRIX_TIMEOUT", patience.String())
		if err != nil {
			s.Fatal(err)
		}
		if product, err = rig.BuildClient(s.TempDir()); err != nil {
			s.Fatal(err)
		}
		if greeter, err = guest.BuildGo(context.Background(), "testdata/greeter"); err != nil {
			s.Fatal(err)
		}
		product = product.WithJavaScript(&s).Precompiled(&s, "run", "--http", "/", greeter)
		code = m.Run()
	})
	os.Exit(code)
}

// deployBoard starts a cluster, and deploys the app in testdata/board.
func deployBoard(t *testing.T, nodes int) *rig.Cluster {
	t.Helper()
	c := formVoters(t, nodes)
	run(t, c.Any(), "deploy", board)
	return c
}

// formVoters starts a cluster, and waits until all its nodes vote.
func formVoters(t *testing.T, nodes int) *rig.Cluster {
	t.Helper()
	c := product.Form(t, nodes)
	rig.Wait(t, "all nodes to vote", patience, func() error {
		status, err := c.Any().TryStatus()
		return errors.Join(err, rig.Want("the number of voters", len(status.Voters), nodes))
	})
	return c
}

// run runs a command that must succeed, and returns its JSON.
func run(t *testing.T, n *rig.Node, args ...string) string {
	t.Helper()
	r := n.CLI(args...)
	if r.Code != 0 {
		t.Fatalf("%q through %s: %v", args, n.Name, r.Err())
	}
	return r.Stdout
}

// prints waits until the output of a command contains a text.
func prints(t *testing.T, n *rig.Node, want string, args ...string) {
	t.Helper()
	rig.Wait(t, fmt.Sprintf("%q", args), patience, func() error {
		r := n.CLI(args...)
		return errors.Join(r.Err(), contains(r.Stdout, want))
	})
}

// serves waits until a node answers a request. want is a part of the status code and the body.
func serves(t *testing.T, n *rig.Node, path, want string) {
	t.Helper()
	rig.Wait(t, path+" through "+n.Name, patience, func() error {
		return contains(answer(http.Get(ingress(n)+path)), want)
	})
}

// answers sends one request.
func answers(t *testing.T, n *rig.Node, path, want string) {
	t.Helper()
	must(t, contains(answer(http.Get(ingress(n)+path)), want))
}

func ingress(n *rig.Node) string { return "http://" + n.Ingress() }

// answer returns the status code and the body of a response, or the text of an error.
func answer(resp *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

func contains(text, want string) error {
	if !strings.Contains(text, want) {
		return fmt.Errorf("%q is not in %.2000q", want, text)
	}
	return nil
}

// write creates a file, and returns its path.
func write(t *testing.T, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
