package notify

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	cloudevents "github.com/cloudevents/sdk-go/v2/event"
	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/messaging"
)

func TestEachEventIsAValidCloudEvent(t *testing.T) {
	at := timestamppb.New(time.Date(2026, 1, 31, 12, 0, 0, 123, time.UTC))
	for _, c := range []struct {
		event           *pb.Event
		source, subject string
	}{
		{&pb.Event{EventId: "n/b/1", Time: at, Type: "instance.started", NodeId: "n1", InstanceId: "i1",
			Name: "web"}, "wasmatrix://c1/n1", "i1"},
		{&pb.Event{EventId: "n/b/2", Time: at, Type: "node.lost", NodeId: "n2", Name: "b"}, "wasmatrix://c1/n2", "b"},
		{&pb.Event{EventId: "n/b/3", Time: at, Type: "provider.started", NodeId: "n1", Name: "cache",
			Details: map[string]string{"provider_type": "kv"}}, "wasmatrix://c1/n1", "cache"},
		{&pb.Event{EventId: "n/b/4", Time: at, Type: "instance.crashed", InstanceId: "i", Name: "<&>\u2028\x00",
			Details: map[string]string{"error": "\U0001F4A5\n"}}, "wasmatrix://c1/", "i"},
	} {
		raw, err := encode("c1", c.event)
		if err != nil {
			t.Fatal(err)
		}
		var got cloudevents.Event
		if err := got.UnmarshalJSON(raw); err != nil {
			t.Fatalf("%s: %v", raw, err)
		}
		if err := got.Validate(); err != nil {
			t.Errorf("%s: %v", raw, err)
		}
		if got.ID() != c.event.GetEventId() || got.Source() != c.source || got.Subject() != c.subject ||
			got.Type() != "io.wasmatrix."+c.event.GetType() ||
			!got.Time().Equal(at.AsTime()) || got.DataContentType() != "application/json" || len(got.Extensions()) > 0 {
			t.Errorf("%s is %s", raw, got)
		}
		var data struct {
			Type, Name string
			Details    map[string]string
		}
		if err := got.DataAs(&data); err != nil || data.Type != c.event.GetType() ||
			data.Name != c.event.GetName() || len(data.Details) != len(c.event.GetDetails()) {
			t.Errorf("%s holds %+v, %v", raw, data, err)
		}
	}
}

func TestEventsArePublishedOnEachNode(t *testing.T) {
	a, b := cluster2(t, Config{})
	crashes, all := hear(t, b.server, a.server, "wasmatrix.events.*.crashed"), hear(t, a.server, a.server, "wasmatrix.events.>")
	crash := event("n1", 2, 0)
	crash.Type = "instance.crashed"
	a.log.Add([]*pb.Event{event("n1", 1, 0), crash})
	a.rules(true)
	for n, came := range []<-chan *nats.Msg{all, all, crashes} {
		got := next(t, came)
		if want := []string{"instance.started", "instance.crashed", "instance.crashed"}[n]; !strings.Contains(got,
			`"type":"io.wasmatrix.`+want) {
			t.Errorf("%d: %s does not belong to %s", n, got, want)
		}
	}
	a.log.Add([]*pb.Event{event("n1", 3, 0)})
	if got := next(t, all); !strings.Contains(got, `"id":"n1/boot/3"`) {
		t.Errorf("what happens later is %s", got)
	}
	eventually(t, "all three events to be counted",
		func() bool { return a.counted(t, "wasmatrix_events_delivered_total", "messaging") == 3 })
}

// Each event is delivered once if the leadership is transferred, and at least once if a leader dies
// before it has announced its deliveries.
func TestNextLeaderContinuesWhereTheLastStopped(t *testing.T) {
	h := newHook(t)
	a, b := cluster2(t, Config{Webhooks: Webhooks{URLs: []string{h.URL}}})
	add := func(all []*pb.Event) { a.log.Add(all); b.log.Add(all) }
	heard := hear(t, b.server, a.server, "wasmatrix.events.>")
	a.rules(true)
	add(append(events("n1", 1, 40), events("n2", 1, 10)...))
	eventually(t, "half of the events to be delivered to both receivers", func() bool {
		return len(h.ids()) >= 25 && a.counted(t, "wasmatrix_events_delivered_total", "messaging") >= 25
	})
	a.rules(false)
	eventually(t, "the first leader to hand over", func() bool { return b.knows(1)+1 >= len(h.ids()) && b.knows(0) >= 25 })
	b.rules(true)
	add(events("n1", 41, 60))
	eventually(t, "all events to be delivered", func() bool { return len(unique(h.ids())) == 70 })
	if ids := h.ids(); len(ids) > 71 { // one may have been in flight
		t.Errorf("%d of 70 events were delivered", len(ids))
	}
	var ids []string
	for len(unique(ids)) < 70 {
		id, _, _ := strings.Cut(next(t, heard), `,"source"`)
		ids = append(ids, id)
	}

	// The other case: no other node gets the announcements.
	b.server.Close()
	add(events("n2", 11, 30))
	eventually(t, "more events to be delivered", func() bool { return len(unique(h.ids())) >= 80 })
	b.rules(false)
	a.rules(true)
	eventually(t, "the other events to be delivered", func() bool { return len(unique(h.ids())) == 90 })
	for _, source := range []string{"n1", "n2"} {
		var own []string
		for _, id := range unique(h.ids()) {
			if strings.HasPrefix(id, source) {
				own = append(own, id)
			}
		}
		for n, id := range own {
			if id != fmt.Sprintf("%s/boot/%d", source, n+1) {
				t.Fatalf("%s comes at %d: %v", id, n, own)
			}
		}
	}
}

// A voter that has just started may have the events, but not know that they were delivered.
func TestUninformedLeaderSendsOnlyTheLastMinute(t *testing.T) {
	h := newHook(t)
	a, b := cluster2(t, Config{Webhooks: Webhooks{URLs: []string{h.URL}}})
	history := []*pb.Event{event("n1", 1, 7200), event("n1", 2, 120), event("n1", 3, 10), event("n1", 4, 0), event("n2", 1, 90)}
	a.log.Add(history)
	a.rules(true)
	eventually(t, "the events of the last minute to be delivered",
		func() bool { return slices.Equal(h.ids(), []string{"n1/boot/3", "n1/boot/4"}) })
	// announcements are repeated until then
	eventually(t, "the other voter to learn what was delivered", func() bool { return b.informed(1) && b.knows(1) == 4+1 })
	a.rules(false)
	b.log.Add(history)
	b.log.Add([]*pb.Event{event("n3", 1, 600), event("n1", 5, 0)})
	b.rules(true) // it knows what was delivered, so it sends an old event that was not
	eventually(t, "the other events to be delivered", func() bool {
		return slices.Equal(h.ids(), []string{"n1/boot/3", "n1/boot/4", "n3/boot/1", "n1/boot/5"})
	})
}

// A receiver that hangs doesn't affect the control plane. It only misses the oldest events.
func TestSlowReceiverMissesTheOldestEventsAndBlocksNobody(t *testing.T) {
	release := make(chan struct{})
	h := newHook(t, func(http.ResponseWriter, *http.Request) { <-release })
	v := newVoter(t, Config{Webhooks: Webhooks{URLs: []string{h.URL}}}, "a")
	v.rules(true)
	v.log.Add(events("n1", 1, 1))
	eventually(t, "the receiver to hang", func() bool { return h.requests() == 1 })
	const total = 20_000
	for from := 2; from <= total; from += 5000 {
		v.log.Add(events("n1", from, min(from+4999, total)))
		eventually(t, "the other receiver to get all events",
			func() bool { return v.counted(t, "wasmatrix_events_delivered_total", "messaging") >= float64(from) })
	}
	close(release)
	name := Shown(h.URL)
	eventually(t, "the remaining events to be delivered", func() bool {
		return v.counted(t, "wasmatrix_events_dropped_total", name)+v.counted(t, "wasmatrix_events_delivered_total",
			name) == total
	})
	ids := h.ids()
	if len(ids) < 10_000 || len(ids) > 11_002 || ids[len(ids)-1] != fmt.Sprintf("n1/boot/%d", total) || ids[0] != "n1/boot/1" {
		t.Errorf("%d were delivered, the last is %s", len(ids), ids[len(ids)-1])
	}
}

// knows returns how many events a voter considers delivered.
func (v *voter) knows(receiver int) (n int) {
	p := v.receivers[receiver].progress
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range p.passed {
		n += int(one.count)
	}
	return n
}

func (v *voter) informed(receiver int) bool {
	p := v.receivers[receiver].progress
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.informed
}

func unique(ids []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		twice := seen[id]
		seen[id] = true
		return twice
	})
}

func next(t *testing.T, came <-chan *nats.Msg) string {
	t.Helper()
	select {
	case m := <-came:
		return string(m.Data)
	case <-time.After(patience):
		t.Fatalf("no message within %s", patience)
		return ""
	}
}

// lossyConn drops what is written while losing is set.
type lossyConn struct {
	net.Conn

	losing *atomic.Bool
}

func (c lossyConn) Write(p []byte) (int, error) {
	if c.losing.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestEventIsDeliveredOnlyWhenTheMessagingServerHasIt(t *testing.T) {
	server, losing := newVoter(t, Config{}, "a").server, &atomic.Bool{}
	conn, err := messaging.Open(t.Context(), messaging.ConnConfig{OfNode: true, Dial: func() (net.Conn, error) {
		conn, err := server.Dial()
		return lossyConn{conn, losing}, err
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	to, event := publisher{conn}, delivery{kind: "node.lost"}
	eventually(t, "a delivery", func() bool { return to.deliver(t.Context(), event) == nil })
	losing.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if to.deliver(ctx, event) == nil {
		t.Error("a lost event counts as delivered")
	}
}
