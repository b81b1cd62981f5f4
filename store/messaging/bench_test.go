package messaging

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/wasmatrix/wasmatrix/capability"
)

// The latency of a message between guests on two nodes, compared with plain NATS clients on two
// NATS servers. Messages are sent one after the other.
func BenchmarkAcrossNodes(b *testing.B) {
	for _, size := range []int{16, 4096} {
		b.Run(fmt.Sprintf("engine/%d", size), func(b *testing.B) {
			s := startMany(b, 2)
			from, to := connect(b, s[0]), connect(b, s[1])
			came := make(chan struct{}, 1)
			if _, err := to.Subscribe(b.Context(), "bench", "", func(capability.Message) { came <- struct{}{} }); err != nil {
				b.Fatal(err)
			}
			measure(b, came, make([]byte, size), func(data []byte) error { return from.Publish(b.Context(), "bench", data) })
		})
		b.Run(fmt.Sprintf("linked/%d", size), func(b *testing.B) { // neither node runs the server
			dial := linked(b, start(b, Config{ServerName: "a"}))
			from, to := open(b, ConnConfig{Dial: dial}), open(b, ConnConfig{Dial: dial})
			came := make(chan struct{}, 1)
			if _, err := to.Subscribe(b.Context(), "bench", "", func(capability.Message) { came <- struct{}{} }); err != nil {
				b.Fatal(err)
			}
			measure(b, came, make([]byte, size), func(data []byte) error { return from.Publish(b.Context(), "bench", data) })
		})
		b.Run(fmt.Sprintf("bare/%d", size), func(b *testing.B) {
			from, to := bare(b)
			came := make(chan struct{}, 1)
			if _, err := to.Subscribe("bench", func(*nats.Msg) { came <- struct{}{} }); err != nil {
				b.Fatal(err)
			}
			measure(b, came, make([]byte, size), func(data []byte) error { return from.Publish("bench", data) })
		})
	}
}

// bare returns clients of two connected NATS servers.
func bare(b *testing.B) (from, to *nats.Conn) {
	b.Helper()
	cluster := func(name string) func(*server.Options) {
		return func(o *server.Options) {
			o.ServerName = name
			o.Cluster = server.ClusterOpts{Name: "bare", Host: "127.0.0.1", Port: server.RANDOM_PORT}
		}
	}
	one := backendServer(b, server.RANDOM_PORT, cluster("one"))
	two := backendServer(b, server.RANDOM_PORT, cluster("two"), func(o *server.Options) {
		o.Routes = server.RoutesFromStr("nats://" + one.ClusterAddr().String())
	})
	eventually(b, "the route is there", func() bool { return one.NumRoutes() > 0 && two.NumRoutes() > 0 })
	return external(b, one.Addr().String()), external(b, two.Addr().String())
}

func measure(b *testing.B, came <-chan struct{}, data []byte, publish func([]byte) error) {
	b.Helper()
	for there := false; !there; {
		if err := publish(data); err != nil {
			b.Fatal(err)
		}
		select {
		case <-came:
			there = true
		case <-time.After(50 * time.Millisecond):
		}
	}
	var took []time.Duration
	for b.Loop() {
		began := time.Now()
		if err := publish(data); err != nil {
			b.Fatal(err)
		}
		<-came
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Nanoseconds()), "p50-ns")
	b.ReportMetric(float64(took[len(took)*99/100].Nanoseconds()), "p99-ns")
}

// Throughput with up to 1,000 messages in flight.
func BenchmarkThroughput(b *testing.B) {
	b.Run("engine", func(b *testing.B) {
		s := startMany(b, 2)
		from, to := connect(b, s[0]), connect(b, s[1])
		came, _ := hear(b, to, "bench", "")
		reaches(b, from, "bench", came)
		flood(b, came, func() error { return from.Publish(b.Context(), "bench", make([]byte, 128)) })
	})
	b.Run("bare", func(b *testing.B) {
		from, to := bare(b)
		came := make(chan capability.Message, 10_000)
		if _, err := to.Subscribe("bench", func(*nats.Msg) { came <- capability.Message{} }); err != nil {
			b.Fatal(err)
		}
		if err := to.Flush(); err != nil {
			b.Fatal(err)
		}
		eventually(b, "a message passes", func() bool { _ = from.Publish("bench", nil); _ = from.Flush(); return len(came) > 0 })
		for len(came) > 0 {
			next(b, came)
		}
		flood(b, came, func() error { return from.Publish("bench", make([]byte, 128)) })
	})
}

// flood keeps up to 1,000 messages in flight.
func flood[T any](b *testing.B, came <-chan T, publish func() error) {
	b.Helper()
	open := 0
	for b.Loop() {
		if open == 1000 {
			<-came
			open--
		}
		if err := publish(); err != nil {
			b.Fatal(err)
		}
		open++
	}
	for ; open > 0; open-- {
		<-came
	}
}
