//go:build all

package hosts

import (
	"bufio"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

func TestProgramThatTheNodeHasSwappedDoesNotRun(t *testing.T) {
	node := exec.CommandContext(t.Context(), "bash", "-c", "echo; read -r; exec cat")
	in, err := node.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := node.StdoutPipe()
	if err == nil {
		err = node.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Wait() }) // the end of the test kills it
	lines := bufio.NewScanner(out)
	lines.Scan()
	h := &host{facts: facts{pid: strconv.Itoa(node.Process.Pid), running: "old", installed: "new"}}
	h.file = strings.TrimSpace(sh(t, `stat -L -c %d:%i:%u "/proc/$1/exe"`, h.pid))
	script := "(" + h.open(h.program()) + `"$1" --version) 2>&1 || echo refused`
	contains(t, sh(t, script, h.program()), "bash")

	fmt.Fprint(in, "swap\nswapped\n")
	lines.Scan()
	contains(t, sh(t, script, h.program()), "run the command again\nrefused")
}
