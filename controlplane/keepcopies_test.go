package controlplane

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOnlyVoterRemembersLostInstancesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "copies")
		s, _, c := leadsWithCopies(t, path)
		for id, node := range map[string]string{"waits": "n1", "silent": "n2", "answers": "n3"} {
			s.Reporters.Begin(node)
			s.Ledger.NodeListed(node, ledger.Position{BootID: "boot", Seq: 7},
				[]*pb.Instance{rig.Instance(id, node, 1, 1, rig.Running)})
		}
		s.Reporters.End("n1")
		s.Reporters.End("n2")
		rig.Lose(t, s.View, "n1")
		kept := func(s *Server) {
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan struct{})
			go func() { defer close(done); s.Copies.KeepFile(ctx) }()
			synctest.Wait()
			cancel()
			<-done
		}
		kept(s)

		restarted := New(Config{NodeID: "me", NodeName: "me", CopiesPath: path, Log: slog.New(slog.DiscardHandler)},
			c, s.FSM, s.Peers, rig.DiscardEvents{})
		restarted.Copies.ReadFile()
		if waiting, _ := restarted.Ledger.Waiting(); len(waiting) != 1 || waiting[0].GetInstanceId() != "waits" {
			t.Errorf("wait for another node: %v", waiting)
		}
		if i := restarted.Ledger.Get("silent"); i.GetNodeId() != "n2" || restarted.Ledger.Position("n2").Seq != 7 {
			t.Errorf("of the silent node, it knows %v", i)
		}
		if i := restarted.Ledger.Get("answers"); i != nil {
			t.Errorf("%v may have changed since, and its node can be asked", i)
		}

		restarted.Ledger.NodeListed("n2", ledger.Position{BootID: "boot", Seq: 8}, nil)
		restarted.Ledger.Heard(rig.Instance("waits", "n3", 2, 1, rig.Running))
		kept(restarted)
		if _, err := os.Stat(path); !os.IsNotExist(err) {
			t.Errorf("nothing is left to remember, but the file is there: %v", err)
		}
	})
}

func TestDamagedCopiesAreIgnored(t *testing.T) {
	path := filepath.Join(t.TempDir(), "copies")
	s, _, _ := leadsWithCopies(t, path)
	if err := os.WriteFile(path, []byte("no message"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Copies.ReadFile()
	if all := s.Ledger.Orphans(); len(all) > 0 {
		t.Errorf("read %v", all)
	}
}
