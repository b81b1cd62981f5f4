//go:build all

package e2e

import (
	"fmt"
	"os"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/guest"
)

// product is the binary under test, built once for all tests.
var product rig.Product

func TestMain(m *testing.M) {
	code, err := buildAndRun(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

func buildAndRun(m *testing.M) (int, error) {
	dir, err := os.MkdirTemp("", "wasmatrix-e2e-")
	if err != nil {
		return 1, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	product, err = rig.Build(dir)
	if err != nil {
		return 1, err
	}
	return m.Run(), nil
}

// serving returns the product with the compiled code of large handlers.
func serving(t *testing.T, modules ...string) rig.Product {
	t.Helper()
	p := product
	for _, module := range modules {
		p = p.Precompiled(t, "run", "--http", "/", module)
	}
	return p
}

// runFailing starts an instance whose guest fails soon. It makes no difference whether the command
// already reports that.
func runFailing(t *testing.T, n *rig.Node, args ...string) {
	t.Helper()
	r := n.CLI(append([]string{"run"}, args...)...)
	if e := r.Reported(); r.Code != 0 && (e == nil || e.Details["status"] != "crashed") {
		t.Fatalf("run %q: %v", args, r.Err())
	}
}

// actor returns the path of a small guest that follows the commands in its arguments.
func actor(t *testing.T) string {
	t.Helper()
	return guest.Actor(t)
}
