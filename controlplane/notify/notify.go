package notify

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/store/messaging"
)

const (
	// deliveredSubjects is the prefix of the subjects on which the leader announces the positions
	// of receivers. The receiver's key follows.
	deliveredSubjects = capability.ClusterSubject + ".delivered."
	// announceEvery is how often it does. If the leader dies, events that were delivered within
	// twice this time are sent again.
	announceEvery = 200 * time.Millisecond
	// After this many announcements, one is complete, for voters that have just started.
	wholeEvery = 25
	// retryEvery is the delay before another attempt to reach the node's own messaging server.
	retryEvery = 100 * time.Millisecond
)

// Cluster is the part of the cluster that a notifier uses.
type Cluster interface {
	ClusterID() string
	Leadership() cluster.Leadership
	Changed() <-chan struct{}
}

var _ Cluster = (*cluster.Cluster)(nil)

// Notifier sends events while this node leads, and follows the announcements of other leaders.
type Notifier struct {
	cfg       Config
	cluster   Cluster
	events    *view.EventLog
	receivers []*receiver // the first one is messaging
}

// New returns a notifier. It reads the secret once, so that errors in it show at startup.
func New(cfg Config, c Cluster, events *view.EventLog) (*Notifier, error) {
	cfg = cfg.withDefaults()
	if err := cfg.Webhooks.Check(); err != nil {
		return nil, err
	}
	counts := newCounts()
	n := &Notifier{cfg: cfg, cluster: c, events: events}
	n.receivers = append(n.receivers, newReceiver(cfg, "messaging", "messaging", counts))
	names := map[string]int{}
	for _, address := range cfg.Webhooks.URLs {
		name := Shown(address)
		if names[name]++; names[name] > 1 {
			name = fmt.Sprintf("%s (%d)", name, names[name])
		}
		sum := sha256.Sum256([]byte(address))
		r := newReceiver(cfg, name, hex.EncodeToString(sum[:8]), counts)
		r.deliver = newWebhook(cfg, address).deliver
		n.receivers = append(n.receivers, r)
	}
	if cfg.Registerer != nil {
		late := prometheus.NewDesc("wasmatrix_event_delivery_delay_seconds",
			"Age of the event that the leader is delivering to the receiver, or 0 if there is none.", []string{"to"}, nil)
		for _, c := range []prometheus.Collector{counts.delivered, counts.dropped, counts.failed, delays{late, n.receivers}} {
			if err := cfg.Registerer.Register(c); err != nil {
				return nil, fmt.Errorf("register the metrics of event delivery: %w", err)
			}
		}
	}
	return n, nil
}

// Run sends events and follows announcements until ctx ends.
func (n *Notifier) Run(ctx context.Context) error {
	messages, err := n.cfg.Messages(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("connect to messaging to publish events: %w", err)
	}
	defer messages.Close()
	if !n.listen(ctx, messages) {
		return nil
	}
	n.receivers[0].deliver = publisher{messages}.deliver
	for ctx.Err() == nil {
		changed := n.cluster.Changed()
		if n.speaks() {
			n.lead(ctx, messages)
			continue
		}
		select {
		case <-changed:
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
	return nil
}

func (n *Notifier) speaks() bool {
	return n.cluster.Leadership().Self || n.cfg.Speaks != nil && n.cfg.Speaks()
}

// listen subscribes to the announcements of other leaders. It returns false if ctx ended first.
func (n *Notifier) listen(ctx context.Context, messages *messaging.Conn) bool {
	for {
		_, err := messages.Subscribe(ctx, deliveredSubjects+"*", "", n.learn)
		if err == nil {
			return true
		}
		n.cfg.Log.DebugContext(ctx, "the node's messaging server does not answer yet; retrying", "err", err)
		if !retry.Pause(ctx, retryEvery) {
			return false
		}
	}
}

func (n *Notifier) learn(m capability.Message) {
	var a announcement
	if err := json.Unmarshal(m.Data, &a); err != nil { // only nodes publish there
		n.cfg.Log.Warn("could not read another leader's announcement of delivered events; it may run a newer version",
			"subject", m.Subject, "err", err)
		return
	}
	for _, r := range n.receivers {
		if m.Subject == deliveredSubjects+r.key {
			r.progress.learn(a, time.Now())
		}
	}
}

// lead sends events to all receivers until ctx ends or this node no longer speaks.
func (n *Notifier) lead(ctx context.Context, messages *messaging.Conn) {
	leading, stop := context.WithCancel(ctx)
	defer stop()
	var g errgroup.Group
	g.Go(func() error {
		defer stop()
		for {
			changed := n.cluster.Changed()
			if !n.speaks() {
				return nil
			}
			select {
			case <-changed:
			case <-time.After(time.Second):
			case <-leading.Done():
				return nil
			}
		}
	})
	id := n.cluster.ClusterID()
	for _, r := range n.receivers {
		r.progress.lead(time.Now())
		g.Go(func() error { r.run(leading, id, n.events); return nil })
	}
	n.announce(leading, messages)
	_ = g.Wait()  // they return no errors
	for range 2 { // so that the next leader knows everything
		n.announceOnce(ctx, messages, true)
	}
}

func (n *Notifier) announce(ctx context.Context, messages *messaging.Conn) {
	tick := time.Tick(announceEvery)
	for count := 1; ; count++ {
		select {
		case <-tick:
			n.announceOnce(ctx, messages, count%wholeEvery == 0)
		case <-ctx.Done():
			return
		}
	}
}

func (n *Notifier) announceOnce(ctx context.Context, messages *messaging.Conn, whole bool) {
	for _, r := range n.receivers {
		a, news := r.progress.tick(whole)
		if !news {
			continue
		}
		raw, err := json.Marshal(a)
		if err == nil {
			err = messages.Publish(ctx, deliveredSubjects+r.key, raw)
		}
		if err != nil { // the next complete announcement makes up for it
			n.cfg.Log.DebugContext(ctx, "could not announce the delivered events to other nodes; retrying",
				"receiver", r.name, "err", err)
		}
	}
}

// publisher delivers events to messaging.
type publisher struct{ messages *messaging.Conn }

func (p publisher) deliver(ctx context.Context, d delivery) error {
	// Event types consist of words and dots. A space would end the subject.
	subject := subjects + strings.Map(func(r rune) rune {
		if r <= ' ' || r == '*' || r == '>' {
			return '_'
		}
		return r
	}, d.kind)
	err := p.messages.Publish(ctx, subject, d.body)
	if err == nil {
		err = p.messages.Check(ctx) // only then has the server received it
	}
	if e := capability.FromError(err); err != nil && (e.Status == capability.Exhausted || e.Status == capability.InvalidRequest) {
		return errors.Join(errRefused, err)
	}
	return err
}
