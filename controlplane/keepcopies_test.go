package controlplane

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestOnlyVoterRemembersLostInstancesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "copies")
		s, _, c := leads(t)
		s.copies.copiesPath = path
		for id, node := range map[string]string{"waits": "n1", "silent": "n2", "answers": "n3"} {
			s.reporters.begin(node)
			s.ledger.NodeListed(node, ledger.Position{BootID: "boot", Seq: 7}, []*pb.Instance{instance(id, node, 1, 1, running)})
		}
		s.reporters.end("n1")
		s.reporters.end("n2")
		lose(t, s, "n1")
		kept := func(s *Server) {
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan struct{})
			go func() { defer close(done); s.copies.keepCopies(ctx) }()
			synctest.Wait()
			cancel()
			<-done
		}
		kept(s)

		restarted := New(Config{NodeID: "me", NodeName: "me", CopiesPath: path, Log: slog.New(slog.DiscardHandler)},
			c, s.fsm, s.peers, discardEvents{})
		restarted.copies.readCopies()
		if waiting, _ := restarted.ledger.Waiting(); len(waiting) != 1 || waiting[0].GetInstanceId() != "waits" {
			t.Errorf("wait for another node: %v", waiting)
		}
		if i := restarted.ledger.Get("silent"); i.GetNodeId() != "n2" || restarted.ledger.Position("n2").Seq != 7 {
			t.Errorf("of the silent node, it knows %v", i)
		}
		if i := restarted.ledger.Get("answers"); i != nil {
			t.Errorf("%v may have changed since, and its node can be asked", i)
		}

		restarted.ledger.NodeListed("n2", ledger.Position{BootID: "boot", Seq: 8}, nil)
		restarted.ledger.Heard(instance("waits", "n3", 2, 1, running))
		kept(restarted)
		if _, err := os.Stat(path); !os.IsNotExist(err) {
			t.Errorf("nothing is left to remember, but the file is there: %v", err)
		}
	})
}

func TestDamagedCopiesAreIgnored(t *testing.T) {
	s, _, _ := leads(t)
	s.copies.copiesPath = filepath.Join(t.TempDir(), "copies")
	if err := os.WriteFile(s.copies.copiesPath, []byte("no message"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.copies.readCopies()
	if all := s.ledger.Orphans(); len(all) > 0 {
		t.Errorf("read %v", all)
	}
}
