package rig

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

// networks counts the networks of this process, to give their namespaces unique names.
var networks atomic.Uint32

// Network is a set of hosts connected by a router. The hosts and the router are network namespaces,
// so their addresses don't conflict with other networks or the machine.
type Network struct {
	t      T
	router string
	hosts  []Host
	made   []string // names of all namespaces
	cut    []string // the router's rules, as arguments of `ip rule add`
	detour *detour  // carries packets of slow nodes; nil until Slow is called

	nearer   []func()      // undo the last SetRoundTrip
	overhead time.Duration // what the detour itself adds to a round trip, once Rent has measured it
}

// NewNetwork creates a network that lasts as long as the test. It returns an error if this process
// may not create namespaces, and fails the test if anything else goes wrong.
func NewNetwork(t T, hosts int) (*Network, error) {
	t.Helper()
	if os.Geteuid() != 0 {
		return nil, fmt.Errorf("creating network namespaces needs root, but this is user %d", os.Geteuid())
	}
	removeOrphans(t)
	name := fmt.Sprintf("wasmatrix-%d-%d-", os.Getpid(), networks.Add(1))
	n := &Network{t: t, router: name + "router"}
	t.Cleanup(n.end)
	if err := n.namespace(n.router); err != nil {
		return nil, err
	}
	for range hosts {
		host, err := n.addHost()
		if err != nil {
			return nil, err
		}
		n.hosts = append(n.hosts, host)
	}
	// Not every machine with ip also has sysctl.
	n.must(ip("", "netns", "exec", n.router, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"))
	return n, nil
}

// HostOf returns the host of a process that has a network namespace of its own, with its loopback
// address.
func HostOf(t T, pid int) Host {
	t.Helper()
	name := fmt.Sprintf("wasmatrix-%d-%d-process", os.Getpid(), networks.Add(1))
	n := &Network{t: t}
	n.must(ip("", "netns", "attach", name, strconv.Itoa(pid)))
	n.made = []string{name}
	t.Cleanup(n.end)
	return Host{IP: "127.0.0.1", enter: []string{"ip", "netns", "exec", name}}
}

// Hosts returns all hosts.
func (n *Network) Hosts() []Host { return n.hosts }

// Start starts a command on a host of a network, also one that runs as another user.
func (h Host) Start(cmd *exec.Cmd) error {
	if h.start != nil {
		return h.start(cmd)
	}
	return inNamespace(h.namespace(), cmd.Start)
}

// KillAll kills all processes on a host of a network, and returns how many there were.
func (h Host) KillAll() (int, error) {
	listed, err := exec.Command("ip", "netns", "pids", h.namespace()).Output()
	pids := strings.Fields(string(listed))
	pids = slices.DeleteFunc(pids, func(pid string) bool { return pid == strconv.Itoa(os.Getpid()) }) // while it dials
	for _, word := range pids {
		if pid, _ := strconv.Atoi(word); pid > 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		}
	}
	return len(pids), err
}

func (h Host) namespace() string { return h.enter[len(h.enter)-1] }

// AddAddr gives a host another IPv4 address, which all hosts can reach.
func (n *Network) AddAddr(host Host, addr string) {
	n.t.Helper()
	n.must(ip("", "-n", host.namespace(), "addr", "add", addr+"/32", "dev", "uplink"))
	n.must(ip("", "-n", n.router, "route", "add", addr, "via", host.IP))
}

// Beside returns another address of a host, which only the host itself can reach.
func (n *Network) Beside(host Host, addr string) Host {
	n.t.Helper()
	n.must(ip("", "-n", host.namespace(), "addr", "add", addr, "dev", "lo"))
	host.IP = addr
	return host
}

// hostsDir is where `ip netns exec` looks for the configuration files of a namespace.
const hostsDir = "/etc/netns"

// Name gives addresses a name on a host, for the nodes that start there from now on.
func (n *Network) Name(host Host, name string, addrs ...string) {
	n.t.Helper()
	dir := filepath.Join(hostsDir, host.namespace())
	lines := "127.0.0.1 localhost\n"
	for _, addr := range addrs {
		lines += addr + " " + name + "\n"
	}
	n.must(os.MkdirAll(dir, 0o755))
	n.must(os.WriteFile(filepath.Join(dir, "hosts"), []byte(lines), 0o644))
}

// Cut drops all packets between two groups of nodes. Connections stay open, but go silent, as if a
// switch had lost its uplink.
func (n *Network) Cut(group, other []*Node) {
	n.t.Helper()
	var rules []string
	for _, a := range group {
		for _, b := range other {
			rules = append(rules, dropped(a, b), dropped(b, a))
		}
	}
	n.drop(rules)
}

// BlockUDP makes a host's firewall drop the UDP packets that arrive.
func (n *Network) BlockUDP(host Host) {
	n.t.Helper()
	n.drop([]string{cutRule + "to " + host.IP + " ipproto udp blackhole"})
}

// Heal ends all cuts.
func (n *Network) Heal() {
	n.t.Helper()
	n.rules("rule del ", n.cut)
	n.cut = nil
}

// drop adds the rules that don't exist yet.
func (n *Network) drop(rules []string) {
	n.t.Helper()
	rules = slices.DeleteFunc(rules, func(rule string) bool { return slices.Contains(n.cut, rule) })
	n.rules("rule add ", rules)
	n.cut = append(n.cut, rules...)
}

// dropped returns the rule that drops packets from one node to another.
func dropped(from, to *Node) string {
	return cutRule + "from " + from.IP + " to " + to.IP + " blackhole"
}

func (n *Network) rules(verb string, rules []string) {
	n.t.Helper()
	if len(rules) == 0 {
		return
	}
	n.must(ip(verb+strings.Join(rules, "\n"+verb), "-n", n.router, "-batch", "-"))
}

// addHost creates a host, and connects it to the router in a subnet of its own.
func (n *Network) addHost() (Host, error) {
	n.t.Helper()
	i := len(n.made) // the router is the first
	host := fmt.Sprintf("%shost%d", strings.TrimSuffix(n.router, "router"), i)
	if err := n.namespace(host); err != nil {
		return Host{}, err
	}
	subnet, port := fmt.Sprintf("10.87.%d.", i), fmt.Sprintf("host%d", i)
	n.must(ip("", "link", "add", "name", "uplink", "netns", host, "type", "veth", "peer", "name", port, "netns", n.router))
	n.must(ip("addr add "+subnet+"1/24 dev "+port+"\nlink set "+port+" up", "-n", n.router, "-batch", "-"))
	n.must(ip("link set lo up\naddr add "+subnet+"2/24 dev uplink\nlink set uplink up\nroute add default via "+subnet+"1",
		"-n", host, "-batch", "-"))
	// `ip netns exec` replaces itself with the command, so signals reach the command.
	return Host{IP: subnet + "2", enter: []string{"ip", "netns", "exec", host}}, nil
}

func (n *Network) namespace(name string) error {
	if err := ip("", "netns", "add", name); err != nil {
		return fmt.Errorf("create a network namespace: %w", err)
	}
	n.made = append(n.made, name)
	return nil
}

func (n *Network) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// end deletes the namespaces, which includes their network devices.
func (n *Network) end() {
	for _, name := range n.made {
		if err := remove(name); err != nil {
			n.t.Errorf("%v", err)
		}
	}
}

// remove deletes a namespace and its configuration files.
func remove(name string) error {
	return errors.Join(ip("", "netns", "delete", name), os.RemoveAll(filepath.Join(hostsDir, name)))
}

// removeOrphans deletes the namespaces of test processes that were killed.
func removeOrphans(t T) {
	left, err := filepath.Glob("/run/netns/wasmatrix-*")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range left {
		name := filepath.Base(path)
		if !orphaned(name) {
			continue
		}
		if err := remove(name); err != nil {
			t.Logf("%v", err) // another process may have deleted it
		}
	}
}

// orphaned reports whether a name belongs to a test process that no longer exists.
func orphaned(name string) bool {
	var pid int
	_, err := fmt.Sscanf(name, "wasmatrix-%d-", &pid)
	return err == nil && syscall.Kill(pid, 0) == syscall.ESRCH
}

// ip runs the ip command with lines as its standard input.
func ip(lines string, words ...string) error {
	cmd := exec.Command("ip", words...)
	cmd.Stdin = strings.NewReader(lines)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(words, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
