package data

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

func TestEndedAttemptOfARestoreChangesNoDatabase(t *testing.T) {
	leader, peers := &fakeNode{}, rpc.NewPeers(nil)
	defer peers.Close()
	leader.serve(t, identity.Voter)
	for name, n := range map[string]*fakeNode{"the leader": leader, "a follower": {leader: leader.addr}} {
		cfg := n.config()
		cfg.Peers = peers
		s := New(cfg)
		for fence, allowed := range map[*pb.RestoreFence]bool{nil: true, {Term: presentAttempt}: true, {Term: 1}: false} {
			check := func(resp any, err error) {
				if changed := n.changed.Swap(false); changed != allowed || (err == nil) != allowed {
					t.Errorf("%T of %s with the fence %v: %v; changed: %t", resp, name, fence, err, changed)
				}
			}
			check(s.DeleteDatabase(t.Context(), &pb.DeleteDatabaseRequest{ProviderId: "sql", Database: "shop", Fence: fence}))
			check(s.RestoreDatabase(t.Context(), &pb.RestoreDatabaseRequest{
				ProviderId: "sql", Database: "shop", Target: "shop", At: timestamppb.Now(), Fence: fence,
			}))
		}
	}
}

func TestOnlyThePresentAttemptClearsTheBucketsOfItsApp(t *testing.T) {
	t.Parallel()
	cfg := new(fakeNode).config()
	cfg.Keys = lead(t).cfg.Keys
	own, _ := cfg.Keys.(ownKeys)
	cfg.History = History{View: own.View, Undoable: func() int64 { return 0 }}
	s := New(cfg)
	set(t, s, map[string]string{"kv/shop/k": "1", "kv/other/k": "2"})
	before := timestamppb.Now()
	for _, req := range []*pb.RestoreBucketsRequest{
		{App: "shop", Target: "other", Clear: true},
		{App: "shop", Target: "other", At: timestamppb.New(time.Now().Add(time.Hour))},
		{App: "shop.part", Target: "other", At: before},
		{App: "shop", Target: "other.part", At: before},
	} {
		if _, err := s.RestoreBuckets(t.Context(), req); rpc.CodeOf(err) != rpc.InvalidRequest {
			t.Errorf("%v: %v", req, err)
		}
	}
	for _, c := range []struct {
		attempt       uint64
		dryRun, fails bool
		left          int
	}{{1, false, true, 2}, {presentAttempt, true, false, 2}, {presentAttempt, false, false, 1}} {
		_, err := s.RestoreBuckets(t.Context(), &pb.RestoreBucketsRequest{
			App: "shop", Target: "shop", Clear: true, DryRun: c.dryRun, Fence: &pb.RestoreFence{Term: c.attempt},
		})
		if left := content(t, s); (err != nil) != c.fails || len(left) != c.left || left["kv/other/k"] != "2" {
			t.Errorf("%+v: %v, and the keys are %v", c, err, left)
		}
	}
	_, err := s.RestoreBuckets(t.Context(), &pb.RestoreBucketsRequest{App: "shop", Target: "shop", At: before})
	if got := content(t, s); err != nil || got["kv/shop/k"] != "1" {
		t.Errorf("undoing it gives %v and the keys %v", err, got)
	}
}

func TestMigrationIsRefusedWhileItsAppIsRestored(t *testing.T) {
	t.Parallel()
	cfg := new(fakeNode).config()
	cfg.Providers = only{sqltest.Open(t)}
	for want, active := range map[string]*pb.Restore{
		"<nil>": nil, "is restoring shop": {Attempt: presentAttempt}, "can't tell yet": {Attempt: 1},
	} {
		cfg.ActiveRestore = func(string) *pb.Restore { return active }
		_, err := New(cfg).ApplyMigration(t.Context(), &pb.ApplyMigrationRequest{
			ProviderId: "sql", Database: "shop", Migration: &pb.Migration{Name: "1_first", Checksum: "sum"},
		})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
