package dev

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Commands that were typed for the first cluster would change the data of the second.
func TestSecondDevLeavesTheLinkOfTheFirst(t *testing.T) {
	dir, err := os.MkdirTemp("", "dev") //nolint:usetesting // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	t.Setenv("WASMATRIX_DATA_DIR", dir)
	first, second := &devCluster{dir: filepath.Join(dir, "1")}, &devCluster{dir: filepath.Join(dir, "2")}
	socket := rpc.SocketPath(filepath.Join(first.dir, firstNode))
	if err := os.MkdirAll(filepath.Dir(socket), 0o700); err != nil {
		t.Fatal(err)
	}
	node, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	_, firstFound := first.offerSocket()
	withdraw, secondFound := second.offerSocket()
	withdraw()
	if to, err := os.Readlink(destination.DevSocket(dir)); !firstFound || secondFound || to != socket {
		t.Errorf("commands find them: %t and %t; the link leads to %q, %v", firstFound, secondFound, to, err)
	}
}
