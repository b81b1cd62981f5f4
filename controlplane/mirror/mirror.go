package mirror

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

const (
	// lookEvery is how often the leader renews its lease and checks the copy. Changes are written
	// immediately.
	lookEvery = 3 * time.Second
	// settle is how long changes are collected before they are written together.
	settle = 100 * time.Millisecond
	// The first and the longest delay before a retry.
	againAfter  = 500 * time.Millisecond
	againAtMost = 5 * time.Second
)

// Cluster is the part of the cluster that the mirror uses.
type Cluster interface {
	ClusterID() string
	Leadership() cluster.Leadership
	Members() []cluster.Member
	Changed() <-chan struct{}
	Barrier(ctx context.Context) error
}

var _ Cluster = (*cluster.Cluster)(nil)

// Mirror maintains the copy while this node leads.
type Mirror struct {
	cfg      Config
	cluster  Cluster
	metadata *raftfsm.FSM

	session *session // nil if there is none; only Run uses session and term
	// the term in which this node's metadata is known to include the writes of earlier leaders
	term   uint64
	state  atomic.Int32
	failed prometheus.Counter // failed rounds
}

// The states of a mirror.
const (
	idle int32 = iota // another node leads and writes
	up
	down
)

// New returns a mirror. It reads the password and certificates once, so that errors in them show at
// startup.
func New(cfg Config, c Cluster, metadata *raftfsm.FSM) (*Mirror, error) {
	if err := cfg.Etcd.Check(); err != nil {
		return nil, err
	}
	m := &Mirror{cfg: cfg, cluster: c, metadata: metadata, failed: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "wasmatrix_etcd_mirror_failures_total",
		Help: "Failed attempts of the leader to update the copy in etcd. They are retried.",
	})}
	if cfg.Registerer == nil {
		return m, nil
	}
	err := cfg.Registerer.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "wasmatrix_etcd_mirror_up",
		Help: "1 if this node is the leader and its copy in etcd is complete, otherwise 0.",
	}, func() float64 {
		if m.state.Load() == up {
			return 1
		}
		return 0
	}))
	if err = errors.Join(err, cfg.Registerer.Register(m.failed)); err != nil {
		return nil, fmt.Errorf("register the metrics of the etcd mirror: %w", err)
	}
	return m, nil
}

// Run maintains the copy until ctx ends. Failures of etcd don't end it.
func (m *Mirror) Run(ctx context.Context) error {
	defer m.leave()
	again := &retry.Backoff{First: againAfter, Most: againAtMost, Jitter: 0.5}
	for {
		// Get the channels before the round, so that changes during the round start another one.
		leadership, metadata := m.cluster.Changed(), m.metadata.Changed()
		next := lookEvery
		if err := m.round(ctx); err != nil {
			m.failed.Inc()
			leadership, metadata, next = nil, nil, again.Next() // a change doesn't repair etcd
		} else {
			again.Reset()
		}
		timer := time.NewTimer(next)
		select {
		case <-timer.C:
			continue
		case <-leadership:
		case <-metadata:
		case <-ctx.Done():
		}
		timer.Reset(settle)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil
		}
	}
}

// round updates the copy once, if this node leads, and logs when the mirror's state changes. It
// returns an error if etcd failed.
func (m *Mirror) round(ctx context.Context) error {
	now, err := up, m.copy(ctx)
	switch {
	case errors.Is(err, errNotOurs), errors.Is(err, errOvertaken):
		now, err = idle, nil
		m.leave()
	case err != nil:
		now = down
		m.leave() // a new connection may reach a healthier member
	}
	if ctx.Err() == nil && m.state.Swap(now) != now { // at shutdown, a canceled call is not a failure
		m.logState(now, err)
	}
	return err
}

func (m *Mirror) logState(now int32, err error) {
	log := m.cfg.Log.With("endpoints", strings.Join(m.cfg.Etcd.Endpoints, ","))
	switch now {
	case up:
		log.Info("the copy of nodes and providers in etcd is up to date")
	case down:
		log.Warn("could not update the copy of nodes and providers in etcd; retrying", "err", err)
	default:
		log.Info("another node now maintains the copy in etcd")
	}
}

// errNotOurs means that another node maintains the copy.
var errNotOurs = errors.New("another node leads")

func (m *Mirror) copy(ctx context.Context) error {
	l, id := m.cluster.Leadership(), m.cluster.ClusterID()
	if !l.Self || id == "" {
		return errNotOurs
	}
	if m.term != l.Term {
		m.leave()
		// Before the barrier, the metadata may be older than what the previous leader wrote.
		caughtUp, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		if m.cluster.Barrier(caughtUp) != nil {
			return errNotOurs
		}
		m.term = l.Term
	}
	nodes := m.metadata.Nodes()
	if len(nodes) == 0 {
		// a new quorum was founded and its nodes register within seconds; without nodes there is no
		// fence
		return errNotOurs
	}
	want, err := content(keysOf(id), nodes, m.cluster.Members(), m.metadata.Providers())
	if err != nil {
		return err
	}
	if m.session == nil {
		if m.session, err = m.cfg.open(ctx, id, l.Term); err != nil {
			return err
		}
	}
	return m.session.copy(ctx, want)
}

// leave closes the connection to etcd. The lease expires by itself, unless the next writer replaces
// it.
func (m *Mirror) leave() {
	if m.session != nil {
		m.session.close()
		m.session = nil
	}
}
