package freeport

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// A child has copies of all sockets of its parent until it runs its program. A copy of the
// listener that probed a port once answered in place of a Redis server that was still starting, and
// then reset the connection.
func TestPortIsFreeWhileOtherTestsStartPrograms(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var starters sync.WaitGroup
	defer starters.Wait()
	defer stop()
	for range 4 {
		starters.Go(func() {
			for ctx.Err() == nil {
				if err := exec.Command(os.Args[0], "-test.run=^$").Run(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	addr := Addr(t)
	for found := 0; found < 2000; {
		if !free(addr) {
			continue
		}
		found++
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		if err := ln.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A registry of one package and the etcd of another one once got the same ports.
func TestProcessesGetDifferentPorts(t *testing.T) {
	const ports, children = 990, 12
	if os.Getenv("FREEPORT_CHILD") != "" {
		for range ports {
			fmt.Println(Addr(t))
		}
		return
	}
	taken := map[string]bool{}
	for range ports {
		taken[Addr(t)] = true
	}
	for range children {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "FREEPORT_CHILD=1")
		said, err := child.Output()
		if err != nil || strings.Count(string(said), "127.0.0.1:") != ports {
			t.Fatalf("%v: %s", err, said)
		}
		for addr := range strings.FieldsSeq(string(said)) {
			if taken[addr] {
				t.Fatalf("two processes have got %s", addr)
			}
		}
	}
}
