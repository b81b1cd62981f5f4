package alert

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// endsAfter is how long a problem must be gone. It is repeatedEndsAfter for one that has returned
	// within repeatedWithin, which keeps a problem that comes and goes open.
	endsAfter, repeatedEndsAfter, repeatedWithin = 20 * time.Second, 10 * time.Minute, time.Hour
	// keepEnded is how long a receiver that can't be reached still hears of an ended problem.
	keepEnded = calendar.Day
)

type noticeKey struct{ receiver, problem string }

// notices holds what the events and the receivers have heard. It has no clock and does no I/O.
type notices struct {
	all     map[noticeKey]*pb.Notice // never changed in place
	goneAt  map[string]time.Time     // since when open problems have been missing
	changed bool
}

func newNotices() *notices {
	return &notices{all: map[noticeKey]*pb.Notice{}, goneAt: map[string]time.Time{}}
}

func (ns *notices) merge(others ...*pb.Notice) {
	for _, n := range others {
		key := noticeKey{n.GetReceiver(), problem.Key(n.GetProblem())}
		if n.GetAt().AsTime().After(ns.all[key].GetAt().AsTime()) {
			ns.all[key], ns.changed = n, true
		}
	}
}

func (ns *notices) list() []*pb.Notice {
	return slices.SortedFunc(maps.Values(ns.all), func(x, y *pb.Notice) int {
		p, q := x.GetProblem(), y.GetProblem()
		return cmp.Or(strings.Compare(p.GetLevel(), q.GetLevel()),
			problem.Rank(p.GetKind())-problem.Rank(q.GetKind()), strings.Compare(p.GetText(), q.GetText()))
	})
}

// observe returns the problems that have begun, become critical or ended with a check.
func (ns *notices) observe(open problem.List, now time.Time) (news []*pb.Notice) {
	after := func(last *pb.Notice) *timestamppb.Timestamp { // another node's clock may be ahead
		return timestamppb.New(now.Add(max(0, last.GetAt().AsTime().Sub(now)+1)))
	}
	present := map[string]bool{}
	for _, p := range open {
		key := problem.Key(p)
		if p.GetLevel() == problem.Note || present[key] {
			continue
		}
		present[key] = true
		last := ns.all[noticeKey{problem: key}]
		worse := p.GetLevel() == problem.Critical && last.GetProblem().GetLevel() != problem.Critical
		orphaned := p.GetCause() == "" && isMinor(last) // people have heard of it only with its cause
		lasting := now.Sub(p.GetSince().AsTime()) >= max(problem.ToldAfter(p.GetKind()), p.GetGrace().AsDuration())
		if (last == nil || last.GetEnded() || worse || orphaned) && lasting {
			again := last.GetEnded() && now.Sub(last.GetAt().AsTime()) < repeatedWithin
			news = append(news, &pb.Notice{Problem: p, At: after(last), Repeated: again})
		}
	}
	goneAt := map[string]time.Time{}
	for key, last := range ns.all {
		if key.receiver != "" || last.GetEnded() || present[key.problem] || !open.Tells(last.GetProblem()) {
			continue
		}
		goneAt[key.problem] = cmp.Or(ns.goneAt[key.problem], now)
		if gone := now.Sub(goneAt[key.problem]); gone >= repeatedEndsAfter || gone >= endsAfter && !last.GetRepeated() {
			news = append(news, &pb.Notice{Problem: last.GetProblem(), Ended: true, At: after(last)})
		}
	}
	ns.goneAt = goneAt
	ns.merge(news...)
	return news
}

// isMinor reports whether a notice is about the copy of a dead node. Other consequences may begin
// after the message about their cause.
func isMinor(n *pb.Notice) bool {
	return n.GetProblem().GetCause() != "" && n.GetProblem().GetKind() == problem.Copy
}

// receiverOf identifies a receiver, or one of its recipients. A receiver that is added again hears
// all open problems.
func receiverOf(a *pb.Alert, recipient string) string {
	return strings.TrimSuffix(fmt.Sprint(a.GetName(), " ", a.GetAddedAt().AsTime().UnixNano(), " ", recipient), " ")
}

// unheard returns what a recipient of a receiver hasn't heard, the worst first.
func (ns *notices) unheard(a *pb.Alert, recipient string) (all []*pb.Notice) {
	for _, n := range ns.list() {
		if n.GetReceiver() != "" {
			continue
		}
		at, key := n.GetAt().AsTime(), problem.Key(n.GetProblem())
		heard := ns.all[noticeKey{receiverOf(a, ""), key}]
		if alone := ns.all[noticeKey{receiverOf(a, recipient), key}]; alone.GetAt().AsTime().After(heard.GetAt().AsTime()) {
			heard = alone
		}
		past := n.GetEnded() && heard == nil && at.Before(a.GetAddedAt().AsTime())
		own := n.GetProblem().GetKind() == problem.Alert && n.GetProblem().GetSubject() == a.GetName()
		told := isMinor(n) && a.GetFormat() != webhook // with its cause
		if at.After(heard.GetAt().AsTime()) && !past && !own && !told {
			all = append(all, n)
		}
	}
	return all
}

// hear records that a receiver has heard some notices.
func (ns *notices) hear(receiver string, news []*pb.Notice) {
	for _, n := range news {
		n = proto.CloneOf(n)
		n.Receiver = receiver
		ns.merge(n)
	}
}

// forget removes all notices of the problems that have ended long ago.
func (ns *notices) forget(now time.Time) {
	maps.DeleteFunc(ns.all, func(key noticeKey, _ *pb.Notice) bool {
		last := ns.all[noticeKey{problem: key.problem}]
		return last == nil || last.GetEnded() && now.Sub(last.GetAt().AsTime()) > keepEnded
	})
}
