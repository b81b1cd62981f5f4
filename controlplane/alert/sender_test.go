package alert

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// begin adds a problem, and returns the messages that are then due.
func (s *Service) begin(to *pb.Alert, level, kind string) []*delivery {
	p := &pb.Problem{Kind: kind, Subject: fmt.Sprint(len(s.notices.all)), Level: level}
	s.notices.merge(&pb.Notice{At: timestamppb.Now(), Problem: p})
	return s.dueLocked(to)
}

func TestMessagesArePacedExceptForALostQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, to, sent := newService(""), &pb.Alert{}, 0
		tell := func(kind string) {
			for _, d := range s.begin(to, problem.Critical, kind) {
				s.sent(d, []error{nil})
				sent++
			}
		}
		for range 20 {
			tell(problem.App)
		}
		if tell(problem.Quorum); sent != atOnce+1 || s.notices.unheard(to, "") != nil {
			t.Errorf("%d messages, and %d problems are left", sent, len(s.notices.unheard(to, "")))
		}
	})
}

func TestCriticalProblemOvertakesWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			results []error // nil for a message that stays in flight
			want    string
		}{
			"that have used up the limit": {[]error{nil}, "+app+job"},
			"that are in flight":          {nil, "+app"},
			"that wait for a retry":       {[]error{errors.New("500")}, "+app"},
			"that were told to wait":      {[]error{&retry.LaterError{Delay: 5 * time.Minute}}, "+app"},
		} {
			s, to := newService(""), &pb.Alert{}
			for range atOnce + 1 {
				if due := s.begin(to, problem.Warning, problem.Job); due != nil && c.results != nil {
					s.sent(due[0], c.results)
				}
			}
			if due := s.begin(to, problem.Critical, problem.App); len(due) != 1 || words(due[0].news) != c.want {
				t.Errorf("after warnings %s, these messages are due: %v", name, due)
			}
			if time.Sleep(time.Hour); s.dueLocked(to) != nil {
				t.Errorf("after warnings %s, a message in flight is repeated", name)
			}
		}
	})
}

func TestOnlyTheRefusedRecipientGetsARetryAlsoFromTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, to := newService(""), &pb.Alert{Name: "m", Format: mailed, Url: "smtp://host?to=a@example.com,b@example.com,a@example.com"}
		s.alerts = &pb.Alerts{Version: 1, All: []*pb.Alert{to}}
		want := func(due []*delivery, text string) *delivery {
			if len(due) != 1 || fmt.Sprint(due[0].recipients, words(due[0].news)) != text {
				t.Fatalf("%v are due, want %s", due, text)
			}
			return due[0]
		}
		s.sent(want(s.begin(to, problem.Warning, problem.Disk), "[a@example.com b@example.com]+disk"), []error{errRecipient, nil})
		s.sent(want(s.begin(to, problem.Warning, problem.Job), "[b@example.com]+job"), []error{nil})
		if got := s.Warnings(); len(got) != 1 || got[0].GetSubject() != "m recipients" {
			t.Errorf("the problems are %v", got)
		}
		next := newService("")
		next.exchange(s.exchange(nil))
		next.sent(want(next.dueLocked(to), "[a@example.com]+disk+job"), []error{nil})
		if next.dueLocked(to) != nil || next.Warnings() != nil || len(next.Reported()) != 2 {
			t.Error(next.notices.list())
		}
	})
}
