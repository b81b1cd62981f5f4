//go:build all

package terminal

import (
	"os"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// cluster is the one that all tests share, with the nodes n1, n2 and n3.
var cluster *rig.Cluster

// product is the program. Tests that damage a cluster start their own.
var product rig.Product

// binDir contains the program. All users can run it.
var binDir string

func TestMain(m *testing.M) {
	var s rig.Scope
	if !s.Do(func() {
		binDir = s.TempDir()
		var err error
		if product, err = rig.BuildClient(binDir); err == nil {
			err = os.Chmod(binDir, 0o755)
		}
		if err != nil {
			s.Fatal(err)
		}
		cluster = product.Form(&s, 3)
		if m.Run() != 0 {
			s.Errorf("a test failed; the logs of the shared cluster follow")
		}
	}) {
		os.Exit(1)
	}
}
