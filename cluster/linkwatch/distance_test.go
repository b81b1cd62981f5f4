package linkwatch

import (
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/clock"
)

func TestDistanceIsTheRoundTripToAMajority(t *testing.T) {
	const ms = time.Millisecond
	w, other := New("self", clock.New()), New("other", clock.New())
	ping := func(id string, count int, took time.Duration) {
		for range count {
			w.Heard(id, took, other.Answer())
		}
	}
	ping("near", timedPings, 2*ms)
	ping("far", timedPings, 50*ms)
	ping("farthest", timedPings, 90*ms)
	ping("moved", timedPings, ms)
	ping("moved", timedPings, 30*ms)
	ping("busy", 1, ms)
	ping("busy", timedPings-1, 40*ms)
	ping("new", timedPings-1, ms)
	for voters, want := range map[string]Distance{
		"self near far":                {2 * ms, 2 * ms},
		"self far farthest":            {50 * ms, 50 * ms},
		"self near moved far farthest": {30 * ms, 30 * ms},
		"self busy far":                {ms, 40 * ms},
		"self new far":                 {},
		"self unseen far":              {},
		"near far farthest":            {},
		"self":                         {},
	} {
		w.ShareDistance(strings.Fields(voters))
		if got := w.Distance("self"); got != want {
			t.Errorf("voters %s: %v, want %v", voters, got, want)
		}
		other.Heard("self", 0, w.Answer())
		if got := other.Distance("self"); got != (Distance{Usual: want.Usual}) {
			t.Errorf("voters %s: another node hears %v, want %v", voters, got, want.Usual)
		}
	}
}

func TestAnswerOfThePreviousReleaseHasNoDistance(t *testing.T) {
	w, other := New("self", clock.New()), New("other", clock.New())
	other.distance.Usual = time.Second
	answer := other.Answer()
	w.Heard("other", 0, answer)
	w.Heard("other", 0, answer[:len(answer)-distanceSize])
	if got := w.Distance("other"); got != (Distance{}) {
		t.Errorf("got %v", got)
	}
}
