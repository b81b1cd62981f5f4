//go:build all

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The shipped unit runs with all its restrictions under a real systemd.
func TestSystemdRunsTheUnit(t *testing.T) {
	t.Parallel()
	host := bootSystemd(t)

	host.must("systemctl", "start", "wasmatrix") // returns once the node has joined
	if out := host.must("wasmatrix", "members", "-o", "json"); !strings.Contains(out, `"state": "alive"`) {
		t.Errorf("the node is ready, but members prints\n%s", out)
	}
	if token := strings.TrimSpace(host.must("wasmatrix", "join-token", "-q")); token != product.JoinToken {
		t.Errorf("the join token is %q, not the one in /etc/wasmatrix/join-token", token)
	}
	host.must("wasmatrix", "run", "--name", "steady", "--timeout", "30s", "--restart", "always",
		"/var/lib/given/guest.wasm", "--", "forever")
	rig.Wait(t, "a status line", 20*time.Second, func() error {
		return rig.Want("the status", host.property("StatusText"), "leader: n1; nodes alive: 1; instances on this node: 1")
	})

	host.must("sh", "-c", "echo votters: 3 >>/etc/wasmatrix/wasmatrix.yaml")
	if out, err := host.run("systemctl", "reload", "wasmatrix"); err == nil {
		t.Errorf("reload accepted an invalid file: %s", out)
	}
	host.must("sed", "-i", "s/votters: 3/log-level: debug/", "/etc/wasmatrix/wasmatrix.yaml")
	host.must("systemctl", "reload", "wasmatrix")

	first := host.property("MainPID")
	host.must("systemctl", "kill", "--signal=STOP", "wasmatrix")
	rig.Wait(t, "the watchdog to restart the frozen node", time.Minute, func() error {
		if now := host.property("MainPID"); now == first || now == "0" {
			return fmt.Errorf("the main process is %s", now)
		}
		return rig.Want("the unit's state", host.property("ActiveState"), "active")
	})
	rig.Wait(t, "the instance to run again", 20*time.Second, func() error {
		out, err := host.run("wasmatrix", "ps", "-o", "json", "--name", "steady")
		if err == nil && !strings.Contains(out, `"status": "running"`) {
			err = errors.New(out)
		}
		return err
	})

	host.must("systemctl", "stop", "wasmatrix")
	if result, state := host.property("Result"), host.property("ActiveState"); result != "success" || state != "inactive" {
		t.Errorf("after systemctl stop, the unit is %s: %s", state, result)
	}
	host.must("rm", "/etc/wasmatrix/join-token") // only new nodes need it
	host.must("systemctl", "start", "wasmatrix")
}

// systemdHost is a systemd instance in its own namespaces.
type systemdHost struct {
	t   *testing.T
	pid int
}

func bootSystemd(t *testing.T) systemdHost {
	t.Helper()
	mount, err := cgroupMount()
	if err == nil {
		err = exec.Command("unshare", "--pid", "--fork", "--mount", "--uts", "--ipc", "--net", "--cgroup",
			"--mount-proc", "true").Run()
	}
	if err == nil {
		_, err = os.Stat("/lib/systemd/systemd")
	}
	if err != nil || os.Geteuid() != 0 {
		t.Skipf("starting systemd needs root, namespaces and an installed systemd: %v", err)
	}
	group, err := os.MkdirTemp(mount, "wasmatrix-test-") //nolint:usetesting // a cgroup, not a temporary directory
	if errors.Is(err, fs.ErrPermission) || err != nil && strings.Contains(err.Error(), "read-only") {
		t.Skipf("starting systemd needs a writable cgroup: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	root, err := rig.Root()
	if err != nil {
		t.Fatal(err)
	}
	unit := readFile(t, filepath.Join(root, "deploy", "systemd", "wasmatrix.service"))
	_, rest, _ := strings.Cut(string(readFile(t, filepath.Join(root, "docs", "reference", "install.md"))), "```\n[Service]\n")
	dropIn, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatal("docs/reference/install.md doesn't show how to give the node a password file")
	}
	for name, content := range map[string][]byte{
		"wasmatrix": readFile(t, product.Client),
		"wasmatrix.yaml": []byte("name: n1\ningress-port: 443\n" + // a port below 1024
			"etcd-endpoints: [127.0.0.1:2379]\netcd-user: wasmatrix\n"),
		"etcd-password": []byte("secret\n"),
		"drop-in.conf":  []byte("[Service]\n" + dropIn),
		"guest.wasm":    readFile(t, actor(t)),
		"join-token":    []byte(product.JoinToken + "\n"),
		// The shorter watchdog timeout is the only change.
		"wasmatrix.service": bytes.ReplaceAll(unit, []byte("WatchdogSec=60s"), []byte("WatchdogSec=8s")),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	var out bytes.Buffer
	cmd := exec.Command("sh", "testdata/systemd.sh", group, dir)
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // never outlives the test
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	h := systemdHost{t: t}
	t.Cleanup(func() {
		if t.Failed() && h.pid > 0 {
			console, _ := h.run("cat", "/run/console")
			status, _ := h.run("systemctl", "--no-pager", "status", "wasmatrix")
			t.Logf("systemd:\n%s\n%s", console, status)
		}
		_ = cmd.Process.Kill() // this ends all processes in its namespaces
		_ = cmd.Wait()
		rig.Wait(t, "its cgroups to be empty", 20*time.Second, func() error { return removeGroups(group) })
	})
	rig.Wait(t, "systemd to boot", 20*time.Second, func() error {
		// The only child of unshare is systemd.
		children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", cmd.Process.Pid, cmd.Process.Pid))
		if err != nil {
			return fmt.Errorf("%w: %s", err, out.String())
		}
		if h.pid, err = strconv.Atoi(strings.TrimSpace(string(children))); err != nil {
			return err
		}
		state, err := h.run("systemctl", "is-system-running")
		if state = strings.TrimSpace(state); state != "running" {
			return fmt.Errorf("state %q: %w", state, err)
		}
		return nil
	})
	return h
}

// run runs a command in the namespaces of systemd.
func (h systemdHost) run(words ...string) (string, error) {
	enter := []string{"-t", strconv.Itoa(h.pid), "-m", "-u", "-i", "-n", "-p", "-C", "timeout", "60"}
	out, err := exec.Command("nsenter", append(enter, words...)...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%v: %w\n%s", words, err, out)
	}
	return string(out), err
}

func (h systemdHost) must(words ...string) string {
	h.t.Helper()
	out, err := h.run(words...)
	if err != nil {
		h.t.Fatal(err)
	}
	return out
}

// property returns a property of the unit.
func (h systemdHost) property(name string) string {
	h.t.Helper()
	return strings.TrimSpace(h.must("systemctl", "show", "--value", "--property="+name, "wasmatrix"))
}

// cgroupMount returns where cgroup v2 is mounted.
func cgroupMount() (string, error) {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(mounts)) {
		if words := strings.Fields(line); len(words) > 2 && words[2] == "cgroup2" {
			return words[1], nil
		}
	}
	return "", errors.New("cgroup v2 is not mounted")
}

// removeGroups removes a cgroup and its children.
func removeGroups(group string) error {
	entries, err := os.ReadDir(group)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			if err := removeGroups(filepath.Join(group, e.Name())); err != nil {
				return err
			}
		}
	}
	return os.Remove(group)
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}
