package e2e

import (
	"bytes"
	"os"
	"testing"
)

// A template can call any method by its name. If the binary can run one, the linker keeps all
// exported methods of all libraries, which adds 7 MB.
func TestBinaryRunsNoTemplates(t *testing.T) {
	t.Parallel()
	binary, err := os.ReadFile(product.Client)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(binary, []byte("wasmatrix/cli.Main")) {
		t.Fatal("the binary doesn't contain the names of its functions")
	}
	if bytes.Contains(binary, []byte("text/template.(*state).evalField")) {
		t.Error("the binary runs templates; `go build -ldflags=-dumpdep` shows what uses text/template")
	}
}
