//go:build all

package cluster

import (
	"errors"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// ownAddrOn returns OwnAddr on a host that these lines of `ip -batch` set up.
func ownAddrOn(t *testing.T, setup string, known map[string]string, join ...string) (addr string, err error) {
	t.Helper()
	dir := t.TempDir()
	if len(known) > 0 {
		peers, err := openPeerFile(dir + "/peers.json")
		if err == nil {
			err = peers.update(known, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // and never unlock it: the thread ends with its network
		if err = syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
			return
		}
		ip := exec.Command("ip", "-batch", "-")
		ip.Stdin = strings.NewReader(setup)
		if out, err := ip.CombinedOutput(); err != nil {
			t.Errorf("ip: %v: %s", err, out)
			return
		}
		own, failed := OwnAddr(dir, join)
		addr, err = own.String(), failed
	}()
	<-done
	if errors.Is(err, syscall.EPERM) {
		t.Skip("a network of its own needs root")
	}
	return addr, err
}

// device returns lines that create a network device with an address.
func device(name, addr string) string {
	return "link add " + name + " type veth peer name to-" + name + "\naddr add " + addr + " dev " + name + "\n" +
		"link set " + name + " up\nlink set to-" + name + " up\n"
}

func TestNodesReachAHostAtTheAddressOfItsRoute(t *testing.T) {
	const (
		docker = "link add docker0 type bridge\naddr add 172.17.0.1/16 dev docker0\nlink set docker0 up\n"
		route  = "route add default via 203.0.113.1\n"
	)
	public, private := device("eth0", "203.0.113.11/24"), device("eth1", "10.0.0.11/24")
	six := device("eth2", "2001:db8:1::11/64") + "route add default via 2001:db8:1::1\n"
	one, other := "10.0.0.11:7400", "10.0.0.12:7400"
	id := "0b9c9c3e-6c3c-4b5e-9d0a-3f6f2d1f0a11"
	for name, test := range map[string]struct {
		setup string
		known map[string]string
		join  []string
		want  string // or part of the error
	}{
		"Docker's bridge":                     {docker + public + route, nil, nil, "203.0.113.11"},
		"a private network, too":              {docker + private + public + route, nil, nil, "203.0.113.11"},
		"the cluster is on the private one":   {docker + private + public + route, nil, []string{other}, "10.0.0.11"},
		"all hosts have the same --join":      {private + public + route, nil, []string{one, other}, "10.0.0.11"},
		"a restart without --join":            {private + public + route, map[string]string{id: other}, nil, "10.0.0.11"},
		"--join is a name":                    {docker + public + route, nil, []string{"host-5.internal:7400"}, "203.0.113.11"},
		"only IPv6":                           {docker + six, nil, nil, "2001:db8:1::11"},
		"one address and no default route":    {private, nil, nil, "10.0.0.11"},
		"several addresses, no default route": {private + docker, nil, nil, "several addresses ([10.0.0.11 172.17.0.1])"},
		"no network":                          {"link set lo up\n", nil, nil, "no address that other hosts can reach"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := ownAddrOn(t, test.setup, test.known, test.join...)
			if err != nil {
				got = err.Error()
			}
			if got != test.want && (err == nil || !strings.Contains(got, test.want)) {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
