package alert

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// timeline checks every five seconds, and records what begins and ends.
type timeline struct {
	*notices
	now  time.Time
	open problem.List
}

func newTimeline() *timeline { return &timeline{notices: newNotices(), now: time.Now()} }

func (l *timeline) during(d time.Duration, kinds ...string) (told string) {
	for end := l.now.Add(d); l.now.Before(end); l.now = l.now.Add(checkEvery) {
		var open problem.List
		for _, kind := range kinds {
			open.Add(problem.Warning, kind, "", "", "%s", kind)
		}
		l.open = open.After(l.open, l.now)
		l.forget(l.now)
		told += words(l.observe(l.open, l.now))
	}
	return told
}

func words(all []*pb.Notice) (told string) {
	for _, n := range all {
		told += map[bool]string{false: "+", true: "-"}[n.GetEnded()] + n.GetProblem().GetKind()
	}
	return told
}

func TestProblemThatComesAndGoesIsToldTwiceAtMost(t *testing.T) {
	l := newTimeline()
	told := l.during(10*time.Second, problem.Node) + l.during(time.Minute)
	for range 100 {
		told += l.during(time.Minute, problem.Route) + l.during(time.Minute)
	}
	if told += l.during(time.Hour); told != "+route-route+route-route" {
		t.Error(told)
	}
}

func TestProblemThatCannotBeCheckedStaysOpen(t *testing.T) {
	l := newTimeline()
	told := l.during(time.Minute, problem.Job) + l.during(time.Hour, problem.Quorum) + l.during(time.Hour, problem.Unchecked)
	if told += l.during(time.Hour, problem.Job); told != "+job+quorum-quorum+unchecked-unchecked" {
		t.Error(told)
	}
}

func TestNewSpeakerWithASlowClockTellsOnlyTheEnd(t *testing.T) {
	old, next, to := newTimeline(), newTimeline(), &pb.Alert{Name: "chat"}
	old.during(time.Minute, problem.Job)
	old.hear(receiverOf(to, ""), old.unheard(to, ""))
	next.merge(old.list()...)
	next.now = next.now.Add(-time.Hour)
	if told := next.during(time.Minute, problem.Job) + words(next.unheard(to, "")); told != "" {
		t.Errorf("it repeats %s", told)
	}
	next.during(time.Minute)
	if next.merge(old.list()...); words(next.unheard(to, "")) != "-job" {
		t.Error(next.unheard(to, ""))
	}
}

func TestOnlyAReceiverThatWasAwayHearsOfPastProblems(t *testing.T) {
	l := newTimeline()
	l.during(time.Minute, problem.Disk, problem.Job)
	l.during(time.Minute, problem.Job)
	away, added := words(l.unheard(&pb.Alert{}, "")), words(l.unheard(&pb.Alert{AddedAt: timestamppb.New(l.now)}, ""))
	if l.during(25 * time.Hour); away != "-disk+job" || added != "+job" || len(l.all) > 0 {
		t.Errorf("they hear %s and %s, and %d notices stay", away, added, len(l.all))
	}
}

func TestProblemIsToldOnlyAfterItsGrace(t *testing.T) {
	ns, now := newNotices(), time.Now()
	open := problem.List{{Kind: problem.Job, Grace: durationpb.New(time.Hour)}}.After(nil, now)
	if ns.observe(open, now.Add(time.Hour-1)) != nil || ns.observe(open, now.Add(time.Hour)) == nil {
		t.Error(ns.list())
	}
}

func TestPeopleHearOfConsequencesWithTheirCause(t *testing.T) {
	s, since := newService(""), timestamppb.New(time.Now().Add(-time.Hour))
	s.open = problem.List{
		{Level: problem.Critical, Kind: problem.Node, Subject: "c", Text: "c is dead", Since: since},
		{Level: problem.Critical, Kind: problem.App, Cause: "node c", Text: "shop is down", Since: since},
		{Level: problem.Warning, Kind: problem.Copy, Cause: "node c", Text: "a copy is missing", Since: since},
	}
	s.notices.observe(s.open, time.Now())
	chat, program := &pb.Alert{Format: slack}, &pb.Alert{Name: "program", Format: webhook}
	for to, began := range map[*pb.Alert]int{chat: 2, program: 3} {
		m := s.messageOf(to, s.notices.unheard(to, ""))
		if len(m.lines) != 1 || m.lines[0].text != "CRITICAL: c is dead\n- shop is down\n- a copy is missing" ||
			len(m.Began) != began || !strings.HasSuffix(m.Title, "] CRITICAL: c is dead") {
			t.Errorf("%+v", m)
		}
	}
	s.notices.hear(receiverOf(chat, ""), s.notices.unheard(chat, ""))
	s.notices.observe(problem.List{{Level: problem.Warning, Kind: problem.Copy, Since: since}}, time.Now())
	if told := words(s.notices.unheard(chat, "")); told != "+copy" {
		t.Errorf("after the end of its cause: %q", told)
	}
}
