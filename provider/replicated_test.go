package provider

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
)

// replicaKeys adapts a replica group to [Keys], as package node does.
type replicaKeys struct {
	*replica.Group

	full *atomic.Bool // the disk
}

func (k replicaKeys) Store(providerID string, quota capability.Quota) capability.KV {
	return k.Group.Store(providerID, quota)
}

func (k replicaKeys) WithCallID(ctx context.Context, id []byte) context.Context {
	return replica.WithCallID(ctx, replica.CallID(id))
}

// newVoter starts a site with a replica. addrs has the addresses of all replicas.
func newVoter(t *testing.T, id string, addrs map[string]string) *site {
	t.Helper()
	port, err := rpc.Listen("127.0.0.1:0", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	addr := port.Addr().String()
	addrs[id] = addr
	full := &atomic.Bool{}
	group, err := replica.New(replica.Config{
		NodeID: id, Dir: t.TempDir(), TimingMultiplier: 2,
		Addr:       func(id string) string { return addrs[id] },
		OpenStream: func() replica.StreamLayer { return port.ReplicaStream(addr) },
		Full: func() error {
			if full.Load() {
				return capability.Errorf(capability.Exhausted, "the disk is full")
			}
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 2)
	go func() { ended <- port.Run(ctx) }()
	go func() { ended <- group.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		_ = port.Close()
		for range cap(ended) {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
		if err := group.Close(); err != nil {
			t.Error(err)
		}
	})
	return newSite(t, id, func(c *Config) { c.Keys = replicaKeys{group, full} })
}

// newVoters starts three sites that replicate the keys of the provider "cache", and returns the
// leader first.
func newVoters(t *testing.T) ([]*site, *pb.SetProvidersRequest) {
	t.Helper()
	addrs := map[string]string{}
	voters := []*site{newVoter(t, "v0", addrs), newVoter(t, "v1", addrs), newVoter(t, "v2", addrs)}
	table := tableOf(1, []*pb.Provider{running("cache", "kv", "raft:", "timeout", "10s")}, voters...)
	table.Replicas = &pb.ReplicaGroup{Generation: 1, FounderId: "v0"}
	for _, v := range voters {
		table.Replicas.Voters = append(table.Replicas.Voters, &pb.ProviderPlace{NodeId: v.id, RpcAddr: addrs[v.id]})
	}
	for _, v := range voters {
		v.Set(table)
	}
	within(t, 30*time.Second, "all replicas to know the leader", func() error {
		for n, v := range voters {
			if _, self := v.cfg.Keys.Leader(); self {
				voters[0], voters[n] = voters[n], voters[0]
			}
		}
		for _, v := range voters {
			if id, _ := v.cfg.Keys.Leader(); id != voters[0].id {
				return fmt.Errorf("%s knows leader %q", v.id, id)
			}
		}
		return nil
	})
	return voters, table
}

func TestReplicatedKeysFailWhileADiskIsFull(t *testing.T) {
	voters, table := newVoters(t)
	for _, full := range []bool{true, false} {
		for _, v := range voters {
			v.cfg.Keys.(replicaKeys).full.Store(full)
		}
		for n, v := range voters { // only the leader reports it
			if failures := v.Set(table); (failures["cache"] != "") != (full && n == 0) {
				t.Errorf("disk full: %v, voter %d: %v", full, n, failures)
			}
		}
	}
}

func TestLeaderOfReplicatedKeysIsRemembered(t *testing.T) {
	voters, table := newVoters(t)
	leader, follower := voters[0], voters[1]
	a := newSite(t, "a", nil) // has no replica, so it only knows what others tell
	a.Set(table)
	s := a.session("cache", "kv", "kv:read", "kv:write")

	a.keysLeader.Remember(follower.id)
	_, err := s.Set(t.Context(), "cache", "", "k", []byte("v"), capability.SetOptions{})
	wantStatus(t, err, capability.OK)
	if got := a.keysLeader.Likely(); got != leader.id {
		t.Fatalf("%s leads, but %q is remembered", leader.id, got)
	}

	_, err = s.Get(t.Context(), "cache", "", "missing")
	wantStatus(t, err, capability.NotFound)
	if got := a.keysLeader.Likely(); got != leader.id {
		t.Fatalf("after NOT_FOUND from leader %s, %q is remembered", leader.id, got)
	}

	leader.server.Stop()
	within(t, 30*time.Second, "the unreachable leader to be forgotten", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = s.Get(ctx, "cache", "", "k") // it fails unless another voter leads by now
		return unequal("remembered", a.keysLeader.Likely() == leader.id, false)
	})
}

func TestEachVoterDeletesKeysOnTheLeader(t *testing.T) {
	t.Parallel()
	voters, _ := newVoters(t)
	for n, v := range slices.Backward(voters) {
		s := v.session("cache", "kv", "kv:write", "kv:delete")
		_, err := s.Set(t.Context(), "cache", "", "k", nil, capability.SetOptions{})
		wantStatus(t, err, capability.OK)
		if n == 0 {
			v.server.Stop() // the leader's own guests need no network
		}
		for _, want := range []bool{true, false} {
			if existed, err := s.Delete(t.Context(), "cache", "", "k", nil); existed != want || err != nil {
				t.Errorf("on %s, the key has existed: %t, %v; want %t", v.id, existed, err, want)
			}
		}
	}
}
