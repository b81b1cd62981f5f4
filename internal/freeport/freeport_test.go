package freeport

import (
	"context"
	"net"
	"os"
	"os/exec"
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
