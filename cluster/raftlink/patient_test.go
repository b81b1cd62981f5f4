package raftlink

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// thinLink takes 64 KiB per second, and never answers.
type thinLink struct {
	StreamLayer

	taken chan int64
}

func (l thinLink) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	here, there := net.Pipe()
	go func() {
		for total := int64(0); ; time.Sleep(time.Second) {
			n, err := io.CopyN(io.Discard, there, 64<<10)
			if total += n; err != nil {
				l.taken <- total
				return
			}
		}
	}()
	return here, nil
}

func TestRequestOutlastsItsDeadlineWhileItAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := thinLink{taken: make(chan int64)}
		conn, err := (&Gate{StreamLayer: link}).Dial("peer", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
		_, _ = conn.Write(make([]byte, 4<<20))
		sent := time.Now()
		if _, err := conn.Read(make([]byte, 1)); !isTimeout(err) || time.Since(sent) > 6*time.Second {
			t.Errorf("after %s without an answer: %v", time.Since(sent), err)
		}
		_ = conn.Close()
		if taken := <-link.taken; taken < 4<<20 {
			t.Errorf("only %d bytes have arrived", taken)
		}
	})
}
