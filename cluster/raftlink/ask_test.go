package raftlink

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestNodeSaysThatItLeadsOnlyWhileItDoes(t *testing.T) {
	cfg, store := raft.DefaultConfig(), raft.NewInmemStore()
	cfg.LocalID, cfg.Logger = "a", hclog.NewNullLogger()
	cfg.HeartbeatTimeout, cfg.LeaderLeaseTimeout = 5*time.Millisecond, 5*time.Millisecond
	addr, transport := raft.NewInmemTransport("")
	r, err := raft.NewRaft(cfg, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), transport)
	must(t, err)
	must(t, r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: addr}}}).Error())
	<-r.LeaderCh()
	must(t, r.Barrier(0).Error())
	g := gate(t, listen(t), Founding{})
	g.Answer(r)
	for _, leads := range []bool{true, false} {
		got, err := g.Ask(Founding{}, g.Addr().String(), time.Minute)
		if want := (Standing{r.CurrentTerm(), r.LastIndex(), leads}); err != nil || got != want {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		must(t, r.Shutdown().Error())
	}
}

// The answer to an earlier question may be older than the election of another leader.
func TestQuestionsDoNotOverlap(t *testing.T) {
	g, port := gate(t, listen(t), Founding{}), listen(t)
	addr := port.Addr().String()
	silent := port.RaftStream(addr)
	var a Asker
	first := make(chan error, 1)
	go func() {
		_, err := a.Ask(g, addr, time.Minute)
		first <- err
	}()
	conn, err := silent.Accept()
	must(t, err)
	if _, err := a.Ask(g, addr, time.Second); !errors.Is(err, ErrBusy) {
		t.Errorf("the second question gives %v", err)
	}
	must(t, conn.Close())
	if <-first == nil {
		t.Error("a question without an answer succeeds")
	}
}
