package cluster

import (
	"errors"
	"io"
	"log"
	"net"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// echo answers each byte on every connection, and returns its address.
func echo(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", hostPort(host(t)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer func() { _ = conn.Close() }()
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
	return l.Addr().String()
}

// probe exchanges a byte like a probe of memberlist that has the given time left. The pause is how
// long this process is not scheduled before it reads the answer.
func probe(t *testing.T, left, pause time.Duration) error {
	t.Helper()
	ip, port := host(t)
	transport, err := newProbeTransport(ip, port, Config{}.withDefaults().timing(), nil, log.New(io.Discard, "", 0))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = transport.Shutdown() }()
	deadline := time.Now().Add(left)
	conn, err := transport.DialAddressTimeout(memberlist.Address{Addr: echo(t)}, left)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := conn.Write([]byte{1}); err != nil {
		return err
	}
	time.Sleep(pause)
	_, err = conn.Read(make([]byte, 1))
	return err
}

func TestDelayOfThisProcessDoesNotFailItsProbes(t *testing.T) {
	t.Parallel()
	for what, err := range map[string]error{
		"before it dials":            probe(t, -time.Second, 0),
		"before it reads the answer": probe(t, 400*time.Millisecond, 700*time.Millisecond),
	} {
		if err != nil {
			t.Errorf("a delay %s: %v", what, err)
		}
	}
}

// Otherwise the cluster would notice dead hosts later.
func TestProbeOfSilentNodeEndsInTime(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", hostPort(host(t))) // accepts, but never answers
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	timing := Config{TimingMultiplier: 4}.withDefaults().timing() // tolerates delays of a busy test machine
	ip, port := host(t)
	transport, err := newProbeTransport(ip, port, timing, nil, log.New(io.Discard, "", 0))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = transport.Shutdown() }()
	deadline := time.Now().Add(transport.rest)
	conn, err := transport.DialAddressTimeout(memberlist.Address{Addr: l.Addr().String()}, transport.rest)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(deadline); err != nil {
		t.Fatal(err)
	}
	if _, err = conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v", err)
	}
	if late := time.Since(deadline); late > transport.patience/2 {
		t.Errorf("it ended %s late", late)
	}
}
