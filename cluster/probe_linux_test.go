package cluster

import (
	"io"
	"log"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// hostWithoutPower returns an address that doesn't even refuse connections: the queue of its
// listener is full.
func hostWithoutPower(t *testing.T) string {
	t.Helper()
	at := netip.MustParseAddrPort(hostPort(host(t)))
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Listen(fd, 0); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		conn, err := net.DialTimeout("tcp", at.String(), 200*time.Millisecond)
		if err != nil {
			return at.String()
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
	t.Fatal("the listener's queue never fills")
	return ""
}

func TestHostWithoutPowerIsGivenUpSoon(t *testing.T) {
	t.Parallel()
	ip, port := host(t)
	transport, err := newProbeTransport(ip, port, Config{}.withDefaults().timing(), nil, log.New(io.Discard, "", 0))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = transport.Shutdown() }()
	to, began := memberlist.Address{Addr: hostWithoutPower(t)}, time.Now()
	conn, err := transport.DialAddressTimeout(to, 10*time.Second)
	if err == nil {
		_ = conn.Close()
		t.Fatal("it answered")
	}
	if took := time.Since(began); took > 3*connectTimeout {
		t.Errorf("it took %s", took)
	}
	if !transport.missed(time.Now().Add(-time.Second), err) {
		t.Errorf("if this process had noticed %v late, it would blame the other node", err)
	}
}
