package objects

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

func TestSlowReceiverAndBusyCallerTakeOnlyTheirOwnPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := NewHost("n", nil, nil, nil)
		refused := func(caller, database string) bool {
			_, err := h.takePlace(t.Context(), &Call{Call: fact.Call{Caller: caller}, Database: database})
			return failureOf(err) == Overloaded
		}
		for n := range mostRemote {
			if refused("feed.web", "slow") {
				t.Fatal("refused call", n)
			}
		}
		if !refused("feed.jobs", "slow") {
			t.Error("another component of the app got more places")
		}
		if refused("feed.web", "other") || refused("shop.web", "slow") {
			t.Error("another receiver or another app got no place")
		}
	})
}

// threeVoters is a cluster as a node without a vote sees it.
type threeVoters struct{ Cluster }

func (threeVoters) Leader() (string, bool) { return "", false }
func (threeVoters) Voters() []string       { return []string{"a", "b", "c"} }
func (threeVoters) Alive(string) bool      { return true }

// Each refused call of one app sent the calls of all apps to the wrong voter.
func TestRefusedCallTriesTheVotersAlone(t *testing.T) {
	f := finder{cluster: threeVoters{}}
	f.found("b")
	if got := f.choose("") + f.choose("b") + f.choose("c") + f.choose(""); got != "bcab" {
		t.Errorf("asked %s, want bcab", got)
	}
}

// refusing is a cluster whose nodes take no call.
type refusing struct {
	threeVoters

	called func(*http.Request)
}

func (c refusing) CallNode(_, _ string, _ fact.Call, r *http.Request) (*http.Response, bool, error) {
	c.called(r)
	return nil, true, errors.New("as ordered")
}

func TestEachAttemptPassesTheGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts, ingressHasGate := 0, false
		h := NewHost("n", refusing{called: func(r *http.Request) {
			attempts++
			ingressHasGate = retry.Pass(r.Context()) != nil
		}}, nil, nil)
		defer h.finder.end()
		ctx := retry.WithGate(t.Context(), func(context.Context) error {
			if attempts > 0 {
				return context.Canceled
			}
			return nil
		})
		if _, err := h.Send(ctx, &Call{Database: "room"}); err == nil || attempts != 1 || !ingressHasGate {
			t.Errorf("got %v after %d attempts; the ingress has the gate: %t", err, attempts, ingressHasGate)
		}
	})
}
