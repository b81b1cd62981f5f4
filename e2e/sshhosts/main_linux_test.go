//go:build all

package sshhosts

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// releases has the commits of the previous release, and of one that is too old to work beside this
// version.
var releases = map[string]string{"0.7": "08e7be56", "0.6": "9a529c85"}

var (
	binary = flag.String("binary", "", "test this `file` instead of a new build")
	script = flag.String("script", "", "`file` for TestByHand")
	// shared is the directory that all machines see as /rig. It is empty outside of the namespaces.
	shared = os.Getenv("WASMATRIX_TEST_SHARED")
)

// TestMain builds the programs, and then runs the tests in new namespaces.
func TestMain(m *testing.M) {
	flag.Parse()
	if shared != "" || !canRun() {
		os.Exit(m.Run())
	}
	var s rig.Scope
	if !s.Do(func() {
		cmd := exec.Command("unshare", append([]string{"--net", "--pid", "--mount-proc", "--kill-child"}, os.Args...)...)
		cmd.Env = append(os.Environ(), "WASMATRIX_TEST_SHARED="+share(&s), "TMPDIR="+s.TempDir(), "NO_PROXY=*")
		cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stdout, os.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		must(&s, cmd.Run())
	}) {
		os.Exit(1)
	}
}

// needs says what canRun looks for.
const needs = "needs root, and the packages openssh-server, sudo and knot"

func canRun() bool {
	return os.Geteuid() == 0 && !slices.ContainsFunc([]string{"/usr/sbin/sshd", "sudo", "knotd"}, func(program string) bool {
		_, err := exec.LookPath(program)
		return err != nil
	})
}

// largeWorld is like newWorld, for a test that takes minutes.
func largeWorld(t *testing.T) *world {
	t.Helper()
	if os.Getenv("WASMATRIX_TEST_LARGE") == "" {
		t.Skip("run it with `make large`")
	}
	if !canRun() {
		t.Fatal(needs)
	}
	return newWorld(t)
}

// share returns a directory with the programs, the keys and the app.
func share(t rig.T) string {
	dir := t.TempDir()
	if *binary == "" {
		product, err := rig.BuildClient(t.TempDir())
		must(t, err)
		*binary = product.Client
	}
	for version, commit := range releases {
		old, err := rig.BuildRevision(commit, t.TempDir())
		must(t, err)
		shell(t, `cp "$2" "$1/wasmatrix-$3"
			cp -r "${2%/*}/source/deploy" "$1/deploy-$3"; cp "${2%/*}/source/scripts/install.sh" "$1/deploy-$3"`, dir, old.Node, version)
	}
	shell(t, `CGO_ENABLED=0 go build -trimpath -o "$1" ./testdata/systemctl
		cp "$2" "$1/wasmatrix"; cp -r testdata/{shop,site,notes,guide} "$1"; mkdir "$1/nfs"
		chmod -R a+rX "$1"
		for key in user host; do ssh-keygen -q -t ed25519 -N '' -f "$1/$key"; done`, dir, *binary)
	return dir
}

// shell runs a script that must succeed, outside of the simulated machines.
func shell(t rig.T, text string, args ...string) string {
	t.Helper()
	out, err := exec.Command("bash", slices.Concat([]string{"-euc", text, "bash"}, args)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", text, err, out)
	}
	return string(out)
}

func must(t rig.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestByHand(t *testing.T) {
	if *script == "" {
		t.Skip("needs -script")
	}
	w := newWorld(t)
	cmd := exec.Command("bash", "-c", `on() { local pid=pid_$1; shift
		env -i `+searchPath+` HOME=/root nsenter -t "${!pid}" -m -n -p -u bash -c "cd; $*"; }; . "$0"`, *script)
	cmd.Env = append(os.Environ(), "ACME="+w.authority.URL, "DNS="+w.dns.URL)
	for _, m := range append(w.servers, w.laptop) {
		cmd.Env = append(cmd.Env, fmt.Sprintf("pid_%s=%d", m.name, m.first.Process.Pid))
	}
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	must(t, cmd.Run())
}
