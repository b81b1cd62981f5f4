package alert

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// A lane sends atOnce messages, and then one in each interval. A lost quorum doesn't wait.
	atOnce, criticalEvery, warningEvery = 6, time.Minute, 5 * time.Minute
	// refusedFor is the pause after a mail server has refused a recipient permanently. Servers block
	// clients that insist.
	refusedFor = 5 * time.Minute
)

// sender paces the messages to one receiver, or to one recipient of a mail. Critical problems have
// a lane of their own, so that the limit, retries and slow requests of warnings don't delay them.
type sender struct {
	critical, warnings lane
	failed             error
}

// lane has at most one message in flight.
type lane struct {
	limit         *rate.Limiter
	again         retry.Backoff
	next          time.Time
	busy, failing bool
}

func newLane(every time.Duration) lane {
	return lane{limit: rate.NewLimiter(rate.Every(every), atOnce), again: retry.Backoff{First: time.Second, Most: time.Minute}}
}

// take reports whether a message may leave now, and then occupies the lane.
func (l *lane) take(unlimited bool) bool {
	if l.busy || time.Now().Before(l.next) {
		return false
	}
	l.busy = unlimited || l.failing || l.limit.Allow()
	return l.busy
}

// release frees the lane after an attempt.
func (l *lane) release(err error) {
	l.busy, l.failing = false, err != nil
	switch asked, hasAsked := errors.AsType[*retry.LaterError](err); {
	case err == nil:
		l.again.Reset()
	case hasAsked:
		l.next = time.Now().Add(asked.Delay)
	case errors.Is(err, errRecipient) && isPermanent(err):
		l.next = time.Now().Add(refusedFor)
	default:
		l.next = time.Now().Add(l.again.Next())
	}
}

func (s *Service) senderLocked(a *pb.Alert, recipient string) *sender {
	id := receiverOf(a, recipient)
	if s.senders[id] == nil {
		s.senders[id] = &sender{critical: newLane(criticalEvery), warnings: newLane(warningEvery)}
	}
	return s.senders[id]
}

// take returns the lane and the content of the next message, or nil if none is due.
func (to *sender) take(unheard []*pb.Notice) (*lane, []*pb.Notice) {
	critical := slices.DeleteFunc(slices.Clone(unheard), func(n *pb.Notice) bool {
		return n.GetProblem().GetLevel() != problem.Critical
	})
	switch {
	case len(critical) == 0:
		if len(unheard) > 0 && !to.critical.busy && to.warnings.take(false) {
			return &to.warnings, unheard
		}
	case to.critical.take(slices.ContainsFunc(critical, func(n *pb.Notice) bool { return isQuorum(n.GetProblem()) })):
		if to.warnings.busy || to.failed != nil { // the warnings are in flight, or may be what is refused
			return &to.critical, critical
		}
		return &to.critical, unheard
	}
	return nil, nil
}

func isQuorum(p *pb.Problem) bool {
	return p.GetKind() == problem.Quorum && p.GetLevel() == problem.Critical
}

// delivery is a message in flight.
type delivery struct {
	to         *pb.Alert
	news       []*pb.Notice
	recipients []string
	lanes      []*lane // of the recipients
}

// dueLocked returns the messages that a receiver gets now. Recipients with the same news share one.
func (s *Service) dueLocked(a *pb.Alert) (all []*delivery) {
	if a.GetFormat() == heartbeat {
		if l := &s.senderLocked(a, "").warnings; !slices.ContainsFunc(s.open, isQuorum) && l.take(true) {
			all = append(all, &delivery{to: a, recipients: recipientsOf(a), lanes: []*lane{l}})
		}
		return all
	}
	for _, recipient := range recipientsOf(a) {
		l, news := s.senderLocked(a, recipient).take(s.notices.unheard(a, recipient))
		if l == nil {
			continue
		}
		n := slices.IndexFunc(all, func(d *delivery) bool { return slices.Equal(d.news, news) })
		if n < 0 {
			n, all = len(all), append(all, &delivery{to: a, news: news})
		}
		all[n].recipients, all[n].lanes = append(all[n].recipients, recipient), append(all[n].lanes, l)
	}
	return all
}

// send makes one attempt, and returns the result for each recipient.
func (s *Service) send(ctx context.Context, d *delivery) []error {
	m := s.messageOf(d.to, d.news)
	if d.to.GetFormat() == mailed {
		return sendMail(ctx, d.to.GetUrl(), d.recipients, m, nil)
	}
	return []error{s.post(ctx, d.to, m)}
}

// sent records the results of a delivery.
func (s *Service) sent(d *delivery, results []error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	complete := len(d.recipients) == len(recipientsOf(d.to)) && errors.Join(results...) == nil
	if complete {
		s.notices.hear(receiverOf(d.to, ""), d.news)
	}
	for n, err := range results {
		recipient := d.recipients[n]
		d.lanes[n].release(err)
		if s.senderLocked(d.to, recipient).failed = err; err == nil && !complete {
			s.notices.hear(receiverOf(d.to, recipient), d.news)
		}
	}
	if complete && d.to.GetFormat() == heartbeat {
		d.lanes[0].next = time.Now().Add(heartbeatEvery - checkEvery)
	}
}

// failuresLocked returns the errors of the recipients whose last message has failed.
func (s *Service) failuresLocked(a *pb.Alert) (all []error) {
	for _, recipient := range recipientsOf(a) {
		if err := s.senderLocked(a, recipient).failed; err != nil {
			all = append(all, err)
		}
	}
	return all
}
