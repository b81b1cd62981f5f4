//go:build all

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The hosts get a second interface, on a bridge in a namespace that also has the client.
//
//test:large
func TestLargeKeepalivedMovesTheAddressAsTheManualSays(t *testing.T) {
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("make large runs it")
	}
	network, err := rig.NewNetwork(t, 3)
	if err != nil {
		t.Skip(err)
	}
	sh := func(format string, args ...any) string {
		t.Helper()
		out, err := exec.Command("sh", "-ec", fmt.Sprintf(format, args...)).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", format, err, out)
		}
		return string(out)
	}
	c, lan := product.FormOn(t, network.Hosts(), "--ingress-bind", "0.0.0.0"), fmt.Sprintf("wasmatrix-%d-0-lan", os.Getpid())
	waitVoters(t, c, 3)
	c.Any().Run("--name", "site", "--http", "/", "--count", "3", "--static", "../examples/site/files")
	sh("ip netns add %s; ip -n %[1]s link add lan up type bridge; ip -n %[1]s addr add 192.0.2.1/24 dev lan", lan)
	defer sh("ip netns del %s", lan)
	recipe, pids := sh("sed -n '/^global_defs/,/^```/p' ../docs/reference/load-balancing.md | grep -v '```'"), map[*rig.Node]int{}
	for i, n := range c.Nodes() {
		sh("ip -n %s link add %s up master lan type veth peer name lan0 netns %d", lan, n.Name, n.PID())
		sh("nsenter -n -t %d sh -ec 'ip addr add 192.0.2.1%d/24 dev lan0; ip link set lan0 up'", n.PID(), i)
		file := filepath.Join(t.TempDir(), "keepalived")
		if err := os.WriteFile(file, []byte(strings.NewReplacer("eth0", "lan0", "10.0.0.5", n.IP).Replace(recipe)), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), "nsenter", "-n", "-t", fmt.Sprint(n.PID()), "keepalived", "--dont-fork", "--vrrp",
			"--log-console", "-f", file, "-p", file+".pid", "-r", file+".vrrp")
		cmd.Env, cmd.Stderr = []string{"PATH=" + os.Getenv("PATH")}, t.Output()
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		pids[n] = cmd.Process.Pid
	}
	serves := exec.Command("ip", "netns", "exec", lan, "curl", "-fsm1", "--noproxy", "*", "http://192.0.2.100:8080/")
	holder := func(after string) (found *rig.Node) {
		t.Helper()
		took := rig.Wait(t, "an answer", time.Minute, func() error {
			holders := slices.DeleteFunc(c.Running(), func(n *rig.Node) bool {
				return !strings.Contains(sh("nsenter -n -t %d ip addr", pids[n]), "192.0.2.100")
			})
			if len(holders) != 1 {
				return fmt.Errorf("%d running nodes have the address", len(holders))
			}
			found = holders[0]
			return exec.Command(serves.Path, serves.Args[1:]...).Run()
		})
		t.Logf("%s: %s answers after %s", after, found.Name, took)
		return found
	}
	first := holder("the start")
	sh("ip -n %s link set %s nomaster", lan, first.Name)
	first.Kill()
	holder("a lost host").Kill()
	holder("a killed node, and so without a quorum")
}
