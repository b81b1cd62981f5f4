//go:build all

package rig

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// A busy machine makes everything slower, so these tests only check that nothing is too fast.

func rentedNetwork(t *testing.T, hosts int) *Network {
	t.Helper()
	network, err := NewNetwork(t, hosts)
	if err == nil {
		err = network.Rent()
	}
	if err != nil {
		t.Skip(err)
	}
	return network
}

func TestRentedHostsKeepTheirDistanceAfterBadWeather(t *testing.T) {
	network := rentedNetwork(t, 2)
	a, b := network.Hosts()[0], network.Hosts()[1]
	check := func(when string, want time.Duration) {
		if took := network.RoundTrip(a, b); took < want-RentedRoundTrip/4 {
			t.Errorf("%s, a round trip takes %s, want %s", when, took, want)
		}
	}
	restore := network.Slow(&Node{IP: a.IP}, Weather{Delay: time.Millisecond})
	check("in bad weather", RentedRoundTrip+2*time.Millisecond)
	restore()
	check("afterwards", RentedRoundTrip)
}

func TestRentedHostSyncsSlowly(t *testing.T) {
	const syncs = 20
	host := rentedNetwork(t, 1).Hosts()[0]
	for _, command := range []string{"sync", "sync --data"} { // fsync and fdatasync
		cmd, began := exec.Command("sh", "-c", command+strings.Repeat(" /dev/shm", syncs)), time.Now()
		if err := errors.Join(host.Start(cmd), cmd.Wait()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took < syncs*RentedSync {
			t.Errorf("%s of %d files takes %s", command, syncs, took)
		}
	}
}

func TestPacketFromFarAwayDoesNotBlockANarrowLink(t *testing.T) {
	network := rentedNetwork(t, 1)
	near, narrow := network.Hosts()[0], network.Client(Weather{Rate: Mbit})
	far, inbox := network.listenUDP(network.Client(Weather{Delay: time.Hour})), network.listenUDP(narrow)
	defer far.Close()
	defer inbox.Close()
	if _, err := far.WriteTo([]byte{0}, inbox.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	network.RoundTrip(near, narrow) // fails if a packet is dropped
}

func TestMemoryCountsChildren(t *testing.T) {
	const size = 64 << 20
	child := exec.Command("dd", "if=/dev/zero", "bs=64M", "count=1")
	output, err := child.StdoutPipe()
	if err = errors.Join(err, child.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = child.Process.Kill(), child.Wait() }() // Wait only says that it was killed
	if _, err := output.Read([]byte{0}); err != nil {
		t.Fatal(err)
	}
	if m, err := MemoryOf(os.Getpid()); err != nil || m.Compilers < size || m.Anonymous < size || m.PSS <= m.Compilers {
		t.Errorf("with a child that holds %d bytes, the memory is %+v: %v", size, m, err)
	}
}
