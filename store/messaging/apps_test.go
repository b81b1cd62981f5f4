package messaging

import (
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
)

// One large message to a hundred subscribers made the server disconnect all apps of the node.
func TestAppThatFallsBehindLosesOnlyItsOwnConnection(t *testing.T) {
	s := start(t, Config{ServerName: "n"})
	c := connect(t, s)
	orders, _ := hear(t, c.For("shop"), "orders", "")
	_, up, err := c.For("shop").live(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for range 100 {
		if _, err := c.For("chat").Subscribe(t.Context(), "room", "", func(capability.Message) {}); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the server disconnects the chat", func() bool {
		_ = c.For("chat").Publish(t.Context(), "room", make([]byte, capability.MaxMessage)) // fails once it has
		return s.nats.NumSlowConsumers() > 0
	})
	if err := c.For("shop").Publish(t.Context(), "orders", nil); err != nil {
		t.Fatal(err)
	}
	if next(t, orders); up.Err() != nil {
		t.Error("another app was disconnected")
	}
}

func TestAppsKeepTheirConnectionsWhileTheyExpectMessages(t *testing.T) {
	s := start(t, Config{ServerName: "n"})
	c := connect(t, s)
	questions, _ := hear(t, c.For("listens"), "questions", "")
	answered := make(chan error, 1)
	go func() {
		_, err := c.For("asks").Request(t.Context(), "questions", nil)
		answered <- err
	}()
	question := next(t, questions)
	if err := c.For("idle").Check(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.closeIdleApps(time.Now().Add(time.Hour))
	eventually(t, "only the idle app has left", func() bool { return s.nats.NumClients() == 3 })
	if err := c.For("idle").Reply(t.Context(), question.Reply, nil); err != nil {
		t.Fatal(err)
	}
	if err := <-answered; err != nil {
		t.Error(err)
	}
	c.Close()
	eventually(t, "all have left", func() bool { return s.nats.NumClients() == 0 })
}
