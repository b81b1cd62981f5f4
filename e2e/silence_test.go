//go:build all

package e2e

import (
	"bufio"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// SIGPIPE would end the node, and systemd would take that for a clean exit.
func TestNodeOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	n := product.New(t).Node("n1")
	cmd := exec.CommandContext(t.Context(), product.Node, "agent",
		"--name", n.Name, "--bind", n.IP, "--data-dir", n.DataDir, "--join-token", product.JoinToken)
	log, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(log)
	for lines.Scan() && !strings.Contains(lines.Text(), "msg=ready") {
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil { // the node logs that it leaves
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("the node ended with %v", err)
	}
}
