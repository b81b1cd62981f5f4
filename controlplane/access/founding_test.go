package access

import (
	"crypto/tls"
	"fmt"
	"net"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// However the founding nodes find each other, they must not create two clusters. There are fewer
// than twice as many as expected: otherwise, two groups could never hear of each other.
func TestOneNodeFoundsTheCluster(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		expect := rapid.IntRange(2, 5).Draw(t, "expect")
		count := rapid.IntRange(expect, 2*expect-1).Draw(t, "nodes")
		nodes := make([]*founding, count)
		for i := range nodes {
			nodes[i] = newFounding(&Applicant{NodeID: fmt.Sprint("n", i), Addr: fmt.Sprint("a", i), Expect: expect})
		}
		ask := func(from, to *founding) {
			to.heard(from.Addr, from.state())
			from.heard(to.Addr, to.state())
		}
		founder := ""
		check := func() {
			for _, n := range nodes {
				if !n.elected() {
					continue
				}
				if founder != "" && founder != n.NodeID {
					t.Fatalf("%s and %s both found a cluster", founder, n.NodeID)
				}
				founder = n.NodeID
			}
		}
		for range rapid.IntRange(0, 60).Draw(t, "questions") {
			from, to := rapid.SampledFrom(nodes).Draw(t, "from"), rapid.SampledFrom(nodes).Draw(t, "to")
			if from != to {
				ask(from, to)
				check()
			}
		}
		for range 3 { // in the end, all ask all
			for _, from := range nodes {
				for _, to := range nodes {
					if from != to {
						ask(from, to)
						check()
					}
				}
			}
		}
		if founder == "" {
			t.Fatal("no node founds the cluster")
		}
	})
}

// Nomad's health check connects to the gossip port, and sends nothing.
func TestSilentConnectionDoesNotDelayTheFounding(t *testing.T) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := free.Addr().String()
	if err := free.Close(); err != nil {
		t.Fatal(err)
	}
	stop, err := newFounding(&Applicant{NodeID: "n1", Listen: addr}).serve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	silent, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if _, err := tls.Dial("tcp", addr, &tls.Config{}); err == nil { // the server has accepted both by then
		t.Fatal("the temporary certificate is trusted")
	}
	stopped := make(chan struct{})
	go func() {
		stop()
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-time.After(time.Minute): // gRPC waits twice as long
		t.Error("the server waits for the connection")
	}
}
