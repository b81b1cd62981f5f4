package access

import (
	"context"
	"crypto/x509"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"golang.org/x/time/rate"

	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/clock/clocktest"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func TestIdentityIsStoredOnceTheDiskHasSpace(t *testing.T) {
	authority, err := identity.NewAuthority()
	if err != nil {
		t.Fatal(err)
	}
	id, err := authority.Admit(identity.Node{ID: uuid.NewString(), Role: identity.Voter}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	full := true
	files := Files{Dir: t.TempDir(), Write: func(path, content string) error {
		if full {
			return syscall.ENOSPC
		}
		return os.WriteFile(path, []byte(content), 0o600)
	}}
	s := &Server{identity: identity.NewKeeper(id), stored: id, files: files}
	keys := [][]byte{identity.NewGossipKey()}
	if err := s.trust(keys, nil); err == nil {
		t.Fatal("nobody hears that the disk is full")
	}
	full = false
	if err := s.trust(keys, nil); err != nil {
		t.Fatal(err)
	}
	stored, err := s.files.readIdentity()
	if err != nil || stored == nil || string(stored.GossipKeys[0]) != string(keys[0]) {
		t.Errorf("the disk has %v, %v", stored, err)
	}
}

// A node asked after each change of the members, up to four times a second. The changes also put
// off its regular rounds, in which it learns that it was revoked.
func TestChangesOfMembersCauseFewQuestions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, regular := 0, 0
		for r, began := newRounds(), time.Now(); time.Since(began) < time.Minute; {
			if r.mayAsk() {
				asked++
			}
			if r.due {
				regular++
			}
			members := make(chan struct{})
			time.AfterFunc(250*time.Millisecond, func() { close(members) })
			r.wait(t.Context(), nil, members)
		}
		if asked > 20 || regular < 3 {
			t.Errorf("in a minute, a node has asked %d times, and had %d regular rounds", asked, regular)
		}
	})
}

func TestAgentLearnsOfARevocationInItsNextRegularRound(t *testing.T) {
	t.Parallel()
	leader, _ := leadAlone(t)
	token, err := identity.ParseJoinToken(leader.fsm.Security().GetJoinTokens()["agent"])
	must(t, err)
	a, revoked := newApplicant(t), uuid.NewString()
	a.Token, a.Join = &token, []string{leader.cluster.Members()[0].GossipAddr}
	agent, _, _ := runNode(t, a)
	_, err = leader.RevokeNode(t.Context(), &pb.RevokeNodeRequest{Node: revoked})
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for !agent.identity.IsRevoked(revoked) {
		if !retry.Pause(ctx, time.Millisecond) {
			t.Fatalf("the agent still trusts the node: %v", err)
		}
		if agent.VoterAddr() == "" {
			continue
		}
		must(t, agent.follow(ctx, &rounds{early: rate.NewLimiter(0, 0)}))
		if agent.identity.IsRevoked(revoked) {
			t.Error("the agent has asked between its rounds, beyond its limit")
		}
		err = agent.follow(ctx, &rounds{due: true})
	}
}

// In the storm 1366545626, a node passed every fourth user on to a former voter.
func TestUsersAreNotPassedOnToANodeThatOnlyClaimsAVote(t *testing.T) {
	t.Parallel()
	leader, _ := leadAlone(t)
	seed := leader.cluster.Members()[0].GossipAddr
	join := func(role string) (*Server, string) {
		token, err := identity.ParseJoinToken(leader.fsm.Security().GetJoinTokens()[role])
		must(t, err)
		a := newApplicant(t)
		a.Token, a.Join = &token, []string{seed}
		s, addr, _ := runNode(t, a)
		return s, addr
	}
	agent, _ := join("agent")
	join("voter")
	former, formerAddr := join("voter")
	former.fsm = raftfsm.New() // so it knows no users, like a former voter
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for chosen := map[string]bool{}; len(chosen) != 2 || chosen[formerAddr]; {
		if !retry.Pause(ctx, 10*time.Millisecond) {
			t.Fatalf("users are passed on to %v, want both voters except %s", chosen, formerAddr)
		}
		if len(agent.voters()) < 3 || agent.askTrust(ctx) != nil {
			continue
		}
		clear(chosen)
		for range 100 {
			chosen[agent.VoterAddr()] = true
		}
	}
}

const day = 24 * time.Hour

func TestCertificateIsRenewedByTheTimeOfMostNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		besideSlow := clock.New()
		besideSlow.Heard("other", time.Unix(0, 0), 0)
		for name, c := range map[string]struct {
			age   time.Duration // by this host's clock
			clock *clock.Clock
			due   bool
			early time.Duration // how much the new one is backdated
		}{
			"fresh":                     {day, clocktest.Ahead(0), false, 0},
			"old":                       {11 * day, clocktest.Ahead(0), true, 0},
			"old by one clock":          {41 * day, clocktest.Ahead(40 * day), false, 0},
			"old by all clocks":         {51 * day, clocktest.Ahead(40 * day), true, 40 * day},
			"future":                    {-40 * day, clocktest.Ahead(0), true, 0},
			"future by one clock":       {-39 * day, clocktest.Ahead(-40 * day), false, 0},
			"old, and nobody heard":     {11 * day, clock.New(), false, 0},
			"expired, and nobody heard": {31 * day, clock.New(), true, 0},
			"old by one clock of two":   {11 * day, besideSlow, false, 0},
			"ending by one of two":      {30*day - time.Hour, besideSlow, true, 0},
			"future, and nobody heard":  {-40 * day, clock.New(), true, 0},
		} {
			from := time.Now().Add(-c.age)
			at, due := renewal(&x509.Certificate{NotBefore: from, NotAfter: from.Add(30 * day)}, c.clock)
			if due != c.due || due && time.Since(at) != c.early {
				t.Errorf("%s: due is %t, backdated by %s", name, due, time.Since(at))
			}
		}
	})
}
