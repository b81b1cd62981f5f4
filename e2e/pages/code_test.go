//go:build all && linux

package pages

import (
	"fmt"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// codeDir is where the node of each host keeps compiled code.
const codeDir = "/var/lib/wasmatrix/compiled"

// installCode gives all hosts the code of an earlier run, so that they don't all compile the
// examples again. A running node never sees a partial file, because links appear at once.
func (l lan) installCode(t *testing.T, cached string) {
	t.Helper()
	l.runOnAll(t, fmt.Sprintf("(umask 077 && mkdir -p %[2]s && cp -R %[1]q %[3]s && cp -Rlf %[3]s/. %[2]s && rm -r %[3]s)",
		cached, codeDir, "/var/lib/code"))
}

// storeCode keeps the code of all hosts for later runs. It omits temporary files, which a compiler
// may rename at any time.
func (l lan) storeCode(t *testing.T, cached string) {
	t.Helper()
	all := t.TempDir()
	l.runOnAll(t, fmt.Sprintf("(cd %s && find . -ignore_readdir_race ! -name '*.tmp' -type f -exec cp --parents -t %q {} +)",
		codeDir, all))
	if err := rig.StoreCode(all, cached); err != nil {
		t.Fatal(err)
	}
}

func (l lan) runOnAll(t *testing.T, command string) {
	t.Helper()
	for host, sh := range l {
		if output, err := sh.run(command); err != nil {
			t.Fatalf("%s$ %s: %v\n%s", host, command, err, output)
		}
	}
}
