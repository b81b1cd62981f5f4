//go:build all

package sshhosts

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/knot"
	"github.com/wasmatrix/wasmatrix/e2e/pebble"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

const (
	gateway    = "203.0.113.1"
	searchPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	// patience ends waits that would hang.
	patience = 3 * time.Minute
)

// world holds four empty servers, a laptop, and the services of the internet. Only one world can
// exist at a time.
type world struct {
	t          testing.TB
	laptop     *machine
	a, b, c, d *machine
	servers    []*machine
	dns        *knot.Server
	authority  *pebble.Authority
	commands   int // how many the user has typed
}

func newWorld(t testing.TB) *world {
	t.Helper()
	if shared == "" || os.Getpid() != 1 {
		t.Skip(needs)
	}
	w := &world{t: t, laptop: boot(t, "laptop")}
	shell(t, `ip link set lo up; echo 1 >/proc/sys/net/ipv4/ip_forward
		for net in public private home; do ip link add $net address 02:00:00:00:00:01 up type bridge; done
		ip addr add $1/24 dev public; ip addr add 198.51.100.1/24 dev home
		ip rule add pref 1 iif home ipproto tcp dport 22 lookup main; ip rule add pref 2 iif home blackhole`, gateway)
	t.Cleanup(func() {
		shell(t, "for net in public private home; do ip link del $net; done; ip rule del pref 1; ip rule del pref 2")
		shell(t, `rm -rf "$1"/nfs/*`, shared)
	})
	w.laptop.plug("eth0", "home", "198.51.100.2")
	w.laptop.run("ip route add default via 198.51.100.1")

	w.dns = knot.Start(t, knot.Config{Addr: gateway + ":53", Zones: []string{"example.test"}})
	ln, err := net.Listen("tcp", gateway+":0")
	must(t, err)
	w.authority = pebble.Start(t, pebble.Config{Listener: ln, Resolver: w.dns.Addr, StandardPorts: true})

	w.a, w.b, w.c, w.d = w.rent("a"), w.rent("b"), w.rent("c"), w.rent("d")
	return w
}

// rent adds an empty server, which the laptop's ssh knows by its name.
func (w *world) rent(name string) *machine {
	w.t.Helper()
	m, number := boot(w.t, name), 11+len(w.servers)
	m.public, m.private = fmt.Sprint("203.0.113.", number), fmt.Sprint("10.0.0.", number)
	m.plug("eth0", "public", m.public)
	m.plug("eth1", "private", m.private)
	m.run("ip route add default via " + gateway)
	shell(w.t, `install -D -m 644 "$1" "$2"`, w.authority.OwnFile, m.path("/etc/ssl/certs/pebble.pem"))
	w.laptop.run(fmt.Sprintf(`printf 'Host %s\n  HostName %s\n' >>.ssh/config`, name, m.public))
	w.servers = append(w.servers, m)
	return m
}

// machine represents a server or the laptop.
type machine struct {
	t               testing.TB
	name            string
	public, private string    // its addresses
	disk            string    // holds the files that differ from those of the real machine
	first           *exec.Cmd // its first process, with which all others end
	virtual         bool      // a virtual machine has taken its addresses
}

func boot(t testing.TB, name string) *machine {
	t.Helper()
	m := &machine{t: t, name: name, disk: t.TempDir()}
	must(t, syscall.Mount("tmpfs", m.disk, "tmpfs", 0, "size=20g"))
	t.Cleanup(func() { must(t, syscall.Unmount(m.disk, syscall.MNT_DETACH)) })
	m.first = exec.Command("testdata/boot.sh", name, m.disk, shared)
	m.first.Env, m.first.Stderr = []string{searchPath}, os.Stderr
	m.first.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWUTS,
	}
	must(t, m.first.Start())
	t.Cleanup(func() {
		if what, err := os.ReadFile(m.path("/run/refused")); err == nil {
			t.Errorf("systemctl on %s doesn't implement %s", name, what)
		}
		if journal, err := os.ReadFile(m.path("/var/log/journal")); err == nil && t.Failed() {
			t.Logf("journal of %s:\n%s", name, journal)
		}
		_ = m.first.Process.Kill()
		_ = m.first.Wait()
	})
	rig.Wait(t, name+" to boot", time.Minute, func() error {
		_, err := os.Stat(m.path("/run/booted"))
		return err
	})
	return m
}

// plug connects the machine to a network. The other end of the cable is called like a-private.
func (m *machine) plug(device, network, addr string) {
	m.t.Helper()
	cable := m.name + "-" + network
	shell(m.t, "ip link add name $1 master $2 up type veth peer name $3 netns $4",
		cable, network, device, strconv.Itoa(m.first.Process.Pid))
	m.t.Cleanup(func() { shell(m.t, "ip link del dev $1", cable) })
	m.run(fmt.Sprintf("ip addr add %s/24 dev %s; ip link set %[2]s up", addr, device))
}

// path returns the name under which the test finds a file of the machine.
func (m *machine) path(name string) string {
	return fmt.Sprintf("/proc/%d/root%s", m.first.Process.Pid, name)
}

// command returns a command that runs a script as root, without a terminal.
func (m *machine) command(text string) *exec.Cmd {
	if m.virtual {
		return m.overSSH(text)
	}
	cmd := exec.Command("nsenter", "-t", strconv.Itoa(m.first.Process.Pid), "-m", "-n", "-p", "-u", "bash", "-ec", "cd; "+text)
	cmd.Env, cmd.SysProcAttr = []string{searchPath, "HOME=/root"}, &syscall.SysProcAttr{Setsid: true}
	return cmd
}

// try runs a script, and returns its output. It returns an error if the script fails.
func (m *machine) try(text string) (string, error) {
	out, err := m.command(text).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s$ %s: %w\n%s", m.name, text, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// run runs a script that must succeed.
func (m *machine) run(text string) string {
	m.t.Helper()
	out, err := m.try(text)
	must(m.t, err)
	return out
}
