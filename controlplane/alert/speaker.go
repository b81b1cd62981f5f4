package alert

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/internal/keptfile"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

const (
	checkEvery     = 5 * time.Second
	heartbeatEvery = time.Minute
	shareWithin    = time.Second
)

// Control is the control plane of this node.
type Control interface {
	Speaks() bool
	Problems(context.Context) (problem.List, error)
}

// Config configures a [Service]. All fields are required.
type Config struct {
	NodeName, Version string
	Path              string // of its file
	Page              string // the URL of this node's status page, without a final slash
	Control           Control
	Metadata          *raftfsm.FSM
	Apply             func(context.Context, *pb.Command) error
	// Voters returns the other voters and the standby, if they may be reached.
	Voters func() []pb.AlertServiceClient
	Event  func(*pb.Event)
	Log    *slog.Logger
}

// Service sends alerts while this node speaks, and serves AlertService.
type Service struct {
	pb.UnimplementedAlertServiceServer
	cfg      Config
	changing sync.Mutex    // held while the receivers in the metadata change
	unsaved  chan struct{} // has a token when the file may be outdated

	mu      sync.Mutex // guards the fields below
	alerts  *pb.Alerts
	notices *notices
	open    problem.List       // nil unless this node speaks
	senders map[string]*sender // by receiverOf
}

// New reads the file. If that is damaged, open problems may be reported again.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, unsaved: make(chan struct{}, 1), notices: newNotices(), senders: map[string]*sender{}}
	state := &pb.AlertState{}
	if err := keptfile.Read(cfg.Path, state); err == nil {
		s.alerts = state.GetAlerts()
		s.notices.merge(state.GetNotices()...)
	} else if !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Warn("could not read which alerts were sent; some may be repeated", "err", err)
	}
	return s
}

// Run checks the cluster and sends messages until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var sending sync.WaitGroup
	defer s.save(ctx)
	defer sending.Wait()
	sending.Go(func() { s.keepSaving(ctx) })
	for range wake.Every(ctx, checkEvery) {
		open, err := s.cfg.Control.Problems(ctx) // without a leader, `status` may ask any voter
		speaks := err == nil && s.cfg.Control.Speaks() && ctx.Err() == nil
		if speaks {
			s.share(ctx)
		}
		alerts := s.current()
		s.mu.Lock()
		if s.notices.forget(time.Now()); speaks {
			s.open = open
			s.speakLocked(ctx, alerts.GetAll(), &sending)
		} else {
			s.open, s.notices.goneAt = nil, nil
			clear(s.senders)
		}
		s.mu.Unlock()
		wake.Up(s.unsaved)
	}
	return nil
}

func (s *Service) speakLocked(ctx context.Context, alerts []*pb.Alert, sending *sync.WaitGroup) {
	for _, n := range s.notices.observe(s.open, time.Now()) {
		p, kind := n.GetProblem(), "problem.began"
		if n.GetEnded() {
			kind = "problem.ended"
		}
		s.cfg.Event(&pb.Event{Type: kind, Name: p.GetKind(),
			Details: map[string]string{"level": p.GetLevel(), "subject": p.GetSubject(), "text": p.GetText()}})
	}
	for _, a := range alerts {
		for _, d := range s.dueLocked(a) {
			sending.Go(func() {
				s.sent(d, s.send(ctx, d))
				s.share(ctx)
				wake.Up(s.unsaved)
			})
		}
	}
}

// share exchanges notices with the other voters.
func (s *Service) share(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, shareWithin)
	defer cancel()
	req := &pb.ShareNoticesRequest{State: s.exchange(nil)}
	var asking sync.WaitGroup
	for _, voter := range s.cfg.Voters() {
		asking.Go(func() {
			resp, err := voter.ShareNotices(ctx, req)
			if s.exchange(resp.GetState()); err != nil {
				s.cfg.Log.DebugContext(ctx, "could not tell a voter which alerts were sent; retrying", "err", err)
			}
		})
	}
	asking.Wait()
}

func (s *Service) exchange(other *pb.AlertState) *pb.AlertState {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.learnLocked(other.GetAlerts())
	s.notices.merge(other.GetNotices()...)
	return &pb.AlertState{Alerts: s.alerts, Notices: s.notices.list()}
}

func (s *Service) learnLocked(all *pb.Alerts) {
	if all.GetVersion() > s.alerts.GetVersion() {
		s.alerts, s.notices.changed = all, true
	}
}

// keepSaving writes the file in the background, so that alerts also report a disk that hangs.
func (s *Service) keepSaving(ctx context.Context) {
	for {
		select {
		case <-s.unsaved:
			s.save(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (s *Service) save(ctx context.Context) {
	s.mu.Lock()
	state, changed := &pb.AlertState{Alerts: s.alerts, Notices: s.notices.list()}, s.notices.changed
	s.notices.changed = false
	s.mu.Unlock()
	if !changed {
		return
	}
	if err := keptfile.Write(s.cfg.Path, state); err != nil {
		s.cfg.Log.WarnContext(ctx, "could not store which alerts were sent; some may be repeated after a restart", "err", err)
	}
}

// Warnings returns the receivers that can't be reached.
func (s *Service) Warnings() (all problem.List) {
	now := s.current()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range now.GetAll() {
		switch len(s.failuresLocked(a)) {
		case 0:
		case len(recipientsOf(a)):
			all.Add(problem.Warning, problem.Alert, a.GetName(), "",
				"alerts don't reach %s; `wasmatrix alert test %[1]s` says why", a.GetName())
		default:
			all.Add(problem.Warning, problem.Alert, a.GetName()+" recipients", "",
				"alerts don't reach all recipients of %s: `wasmatrix alert ls` says why", a.GetName())
		}
	}
	return all
}

// Reported returns the problems that have begun and not ended, whichever node has reported them.
func (s *Service) Reported() (all problem.List) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.notices.list() {
		// A schedule that has had a good run must not get its problem back during the next one.
		_, gone := s.notices.goneAt[problem.Key(n.GetProblem())]
		if n.GetReceiver() == "" && !n.GetEnded() && (!gone || n.GetProblem().GetKind() != problem.Schedule) {
			all = append(all, n.GetProblem())
		}
	}
	return all
}

var metric = prometheus.NewDesc("wasmatrix_problems",
	"Open problems, as `status --check` lists them. Only the node that sends alerts counts them.", []string{"kind", "level"}, nil)

// Describe implements [prometheus.Collector].
func (*Service) Describe(to chan<- *prometheus.Desc) { to <- metric }

// Collect implements [prometheus.Collector].
func (s *Service) Collect(to chan<- prometheus.Metric) {
	counts := map[[2]string]float64{}
	s.mu.Lock()
	for _, p := range s.open {
		counts[[2]string{p.GetKind(), p.GetLevel()}]++
	}
	s.mu.Unlock()
	for _, kind := range problem.Kinds {
		for _, level := range []string{problem.Critical, problem.Warning} {
			to <- prometheus.MustNewConstMetric(metric, prometheus.GaugeValue, counts[[2]string{kind.Name, level}], kind.Name, level)
		}
	}
}
