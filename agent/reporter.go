package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact/vitals"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// heartbeatEvery is the interval between heartbeats to each voter. They carry the node's
	// vitals. Changes are reported at once, and a broken connection is noticed without a heartbeat.
	heartbeatEvery = vitals.Period
	// ackTimeout is how long a voter may take to answer a hello or to acknowledge a report. It
	// applies a full report of 10,000 instances in well below a second.
	ackTimeout = 10 * time.Second
	// A broken stream is reopened after a pause that doubles each time. Half of the pause is
	// random, so that a thousand agents don't connect to a new voter at the same time. A voter that
	// was briefly away is found after at most the same time again.
	firstRedial = 75 * time.Millisecond
	lastRedial  = 3750 * time.Millisecond
	// flushTimeout is how long an orderly exit waits for the voters to acknowledge the last
	// changes.
	flushTimeout = time.Second
)

// reports keeps a report stream to each voter.
type reports struct {
	self     identity
	bootID   string
	log      *slog.Logger
	peers    *rpc.Peers
	voters   VoterFinder
	metrics  *metrics
	facts    *facts
	recorder *recorder
	vitals   func() *pb.NodeLoad
	running  func() []*instance

	mu      sync.Mutex // guards the fields below
	streams map[Voter]*reportStream
	changed chan struct{} // closed and replaced when streams changes
}

// reportStream reports to one voter and reconnects when the connection breaks. It has one
// goroutine.
type reportStream struct {
	reports *reports
	voter   Voter
	cancel  context.CancelFunc
	done    chan struct{}
	told    uint64 // see session; only the stream's goroutine uses it

	mu    sync.Mutex    // guards the fields below
	open  bool          // the voter has answered a hello
	seen  uint64        // the last sequence number that it has acknowledged
	heard time.Time     // when it last answered, or when the stream was created
	more  chan struct{} // closed and replaced when open or seen changes
}

func newReports(a *Agent) *reports {
	return &reports{
		self: a.self, bootID: a.bootID, log: a.log, peers: a.peers, voters: a.voters, metrics: a.metrics,
		facts: a.facts, recorder: a.recorder, vitals: a.vitals, running: a.running,
		streams: map[Voter]*reportStream{}, changed: make(chan struct{}),
	}
}

// run keeps the streams in line with the current voters until ctx ends.
func (r *reports) run(ctx context.Context) error {
	defer r.follow(ctx, nil)
	for {
		changed := r.voters.Changed()
		r.follow(ctx, r.voters.Voters())
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// follow starts and ends streams so that there is one to each of the given voters. It waits until
// the ended streams have finished.
func (r *reports) follow(ctx context.Context, voters []Voter) {
	wanted := map[Voter]bool{}
	for _, v := range voters {
		if v.Addr != "" {
			wanted[v] = true
		}
	}
	r.mu.Lock()
	var ended []*reportStream
	for v, s := range r.streams {
		if !wanted[v] {
			s.cancel()
			ended = append(ended, s)
			delete(r.streams, v)
		}
	}
	for v := range wanted {
		if r.streams[v] == nil {
			r.streams[v] = r.startReportStream(ctx, v)
		}
	}
	close(r.changed)
	r.changed = make(chan struct{})
	r.mu.Unlock()
	for _, s := range ended {
		<-s.done
	}
}

// flush waits until the connected voters have acknowledged everything so far, up to flushTimeout.
func (r *reports) flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	r.mu.Lock()
	streams := make([]*reportStream, 0, len(r.streams))
	for _, s := range r.streams {
		streams = append(streams, s)
	}
	r.mu.Unlock()
	seq := r.facts.position()
	for _, s := range streams {
		s.waitSeen(ctx, seq)
	}
}

func (r *reports) startReportStream(ctx context.Context, v Voter) *reportStream {
	ctx, cancel := context.WithCancel(ctx)
	s := &reportStream{reports: r, voter: v, cancel: cancel, done: make(chan struct{}), more: make(chan struct{}), heard: time.Now()}
	go func() {
		defer close(s.done)
		s.run(ctx)
	}()
	return s
}

// run reports until ctx ends, and reconnects after errors.
func (s *reportStream) run(ctx context.Context) {
	redial := retry.Backoff{First: firstRedial, Most: lastRedial, Jitter: 1.0 / 3}
	for failures := 0; ; {
		greeted, err := s.report(ctx)
		s.note(false, 0)
		if ctx.Err() != nil {
			return
		}
		s.reports.metrics.broken.Inc()
		if greeted {
			failures = 0
		}
		if failures++; failures == 3 { // warn once, and not for a restart or a change of voters
			s.reports.log.WarnContext(ctx, "voter is not accepting reports; retrying",
				"peer_id", s.voter.NodeID, "addr", s.voter.Addr, "err", err)
		} else {
			s.reports.log.DebugContext(ctx, "report stream broke", "peer_id", s.voter.NodeID, "addr", s.voter.Addr, "err", err)
		}
		if !retry.Pause(ctx, redial.Delay(failures-1)) {
			return
		}
	}
}

// report reports over one connection until it breaks. greeted reports whether the voter answered
// the hello.
func (s *reportStream) report(ctx context.Context) (greeted bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	conn := s.reports.peers.Conn(s.voter.NodeID, s.voter.Addr)
	patience := time.AfterFunc(ackTimeout, func() { cancel(errNoAck) })
	defer patience.Stop()
	stream, err := pb.NewControlPlaneServiceClient(conn).ReportStatus(ctx)
	if err != nil {
		return false, causeOr(ctx, err)
	}
	facts := s.reports.facts
	sess := &session{nodeID: s.reports.self.id, bootID: s.reports.bootID, most: maxReportRecords, told: s.told}
	defer func() { s.told = sess.told }()
	if err := s.send(stream, sess.hello(facts.position(), s.reports.vitals())); err != nil && !errors.Is(err, io.EOF) {
		return false, causeOr(ctx, err)
	}
	ack, err := stream.Recv() // returns the reason if Send failed with EOF
	if err != nil {
		return false, causeOr(ctx, err)
	}
	patience.Stop()
	sess.greeted(ack)
	s.note(true, sess.seen)

	in := receive(ctx, stream)
	defer func() {
		cancel(nil)
		<-in.done
	}()
	return true, s.converse(ctx, stream, sess, in, patience)
}

// converse sends changes and heartbeats after the voter has answered the hello, until the stream
// breaks.
func (s *reportStream) converse(
	ctx context.Context, stream reportClient, sess *session, in incoming, patience *time.Timer,
) error {
	facts, usages := s.reports.facts, sentUsages{}
	heartbeat := time.NewTicker(heartbeatEvery)
	defer heartbeat.Stop()
	saved := s.reports.recorder.version.changed()
	for {
		for _, m := range sess.next(facts) {
			patience.Reset(ackTimeout)
			if err := s.send(stream, m); err != nil {
				return in.reason(ctx, err)
			}
		}
		var changed <-chan struct{}
		if !sess.waits {
			if changed = facts.changed(sess.sent); changed == nil { // there are changes already
				continue
			}
		}
		select {
		case <-changed:
		case <-saved:
			saved = s.reports.recorder.version.changed()
			if err := s.send(stream, sess.heartbeat(nil, nil)[0]); err != nil {
				return in.reason(ctx, err)
			}
		case ack := <-in.acks:
			if err := sess.acked(ack); err != nil {
				return err
			}
			if !sess.waits {
				patience.Stop()
			}
			s.note(true, sess.seen)
		case <-heartbeat.C:
			for _, m := range sess.heartbeat(s.reports.vitals(), usages.news(s.reports.running())) {
				if !sess.waits { // otherwise the timer is running
					patience.Reset(ackTimeout)
				}
				if err := s.send(stream, m); err != nil {
					return in.reason(ctx, err)
				}
			}
			if !sess.waits {
				patience.Stop()
			}
		case err := <-in.broken:
			return causeOr(ctx, err)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// send sends one message and counts it.
func (s *reportStream) send(stream reportClient, m *pb.ReportStatusRequest) error {
	m.Journal = s.reports.recorder.state()
	s.reports.metrics.reports.Inc()
	s.reports.metrics.reportBytes.Add(float64(proto.Size(m)))
	if m.GetFull() {
		s.reports.metrics.fullReports.Inc()
	}
	return stream.Send(m)
}

// errNoAck ends a stream whose voter doesn't answer.
var errNoAck = fmt.Errorf("no acknowledgement for %s", ackTimeout)

type reportClient = grpc.BidiStreamingClient[pb.ReportStatusRequest, pb.ReportStatusResponse]

// incoming has the results of the goroutine that receives from a stream.
type incoming struct {
	acks   chan *pb.ReportStatusResponse
	broken chan error    // why the stream ended
	done   chan struct{} // closed when the goroutine has ended
}

func receive(ctx context.Context, stream reportClient) incoming {
	in := incoming{make(chan *pb.ReportStatusResponse), make(chan error, 1), make(chan struct{})}
	go func() {
		defer close(in.done)
		for {
			ack, err := stream.Recv()
			if err != nil {
				in.broken <- err
				return
			}
			select {
			case in.acks <- ack:
			case <-ctx.Done():
				return
			}
		}
	}()
	return in
}

// reason returns why Send failed with err. If err is EOF, only the receiving side knows the reason.
func (in incoming) reason(ctx context.Context, err error) error {
	if !errors.Is(err, io.EOF) {
		return causeOr(ctx, err)
	}
	for {
		select {
		case <-in.acks: // no longer needed
		case err := <-in.broken:
			return causeOr(ctx, err)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// note records the state of the stream and wakes up those who wait for it.
func (s *reportStream) note(open bool, seen uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if open {
		s.heard = time.Now()
	}
	if s.open == open && s.seen == seen {
		return
	}
	s.open, s.seen = open, seen
	close(s.more)
	s.more = make(chan struct{})
}

// waitSeen waits until the voter has acknowledged everything up to seq, the stream is broken, or
// ctx ends.
func (s *reportStream) waitSeen(ctx context.Context, seq uint64) {
	for {
		s.mu.Lock()
		over, more := !s.open || s.seen >= seq, s.more
		s.mu.Unlock()
		if over {
			return
		}
		select {
		case <-more:
		case <-ctx.Done():
			return
		}
	}
}
