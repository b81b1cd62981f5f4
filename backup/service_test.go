package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// fakeLeader believes that it leads in a term.
type fakeLeader struct {
	Cluster

	term    uint64
	barrier error
	fsm     *raftfsm.FSM
}

func (l fakeLeader) Leadership() cluster.Leadership {
	return cluster.Leadership{Self: true, Term: l.term}
}
func (l fakeLeader) Barrier(context.Context) error { return l.barrier }
func (fakeLeader) Changed() <-chan struct{}        { return nil }

func (l fakeLeader) Apply(_ context.Context, cmd *pb.Command) error {
	raw, err := proto.Marshal(cmd)
	if err == nil {
		err, _ = l.fsm.Apply(&raft.Log{Data: raw}).(error)
	}
	return err
}

// service returns the service of a new leader, whose metadata is empty.
func (c *world) service() *Service {
	fsm, sources := raftfsm.New(), c.w.cfg
	sources.Now, sources.DataDir = c.now, c.TempDir()
	return New(Config{Sources: sources, Cluster: fakeLeader{term: 2, fsm: fsm}, Metadata: fsm, Event: func(*pb.Event) {}})
}

func TestWriterGetsTheClaimsOnlyWhileItsTermLasts(t *testing.T) {
	for leader, allowed := range map[fakeLeader]bool{
		{term: 1}: true, {term: 2}: false, {term: 1, barrier: errors.New("deposed")}: false,
	} {
		s, edited := New(Config{Cluster: leader, Metadata: raftfsm.New()}), false
		_, err := s.claimsOf(job{term: 1})(t.Context(), func(*pb.BackupClaims) { edited = true })
		if edited != allowed || (err == nil) != allowed {
			t.Errorf("%+v: %v; edited: %t", leader, err, edited)
		}
	}
}

func TestDeposedLeaderConfirmsNoBackup(t *testing.T) {
	s := newWorld(t).service()
	for _, want := range []error{nil, errors.New("deposed")} {
		s.cfg.Leads = func(context.Context) error { return want }
		_, read := s.GetBackupStatus(t.Context(), nil)
		_, flushed := s.FlushBackup(t.Context(), nil)
		if !errors.Is(read, want) || !errors.Is(flushed, want) {
			t.Errorf("reading gives %v, and flushing %v; want %v", read, flushed, want)
		}
	}
}

func TestBackupStartsOnlyWhereItWillLast(t *testing.T) {
	c := newWorld(t)
	s, top := c.service(), c.server.Storage.GetUrl()
	starts := func(url, want, running string) {
		t.Helper()
		at := proto.CloneOf(c.server.Storage)
		at.Url = url
		_, err := s.StartBackup(t.Context(), &pb.StartBackupRequest{
			Id: uuid.NewString(), Storage: at, Recipient: c.settings.GetRecipient(),
		})
		if got := s.Status().GetUrl(); !strings.Contains(fmt.Sprint(err), want) || got != running {
			t.Fatalf("got %v and a backup to %q, want %q and %q", err, got, want, running)
		}
	}
	starts("file://"+s.cfg.DataDir+"/backup", "would be lost with it", "")
	starts(c.w.to.URL(), "directory of another backup", "")
	c.server.Break(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodGet && !r.URL.Query().Has("prefix") { // the key may write and list, but not read
			storetest.Refuse(w, r, server)
			return
		}
		server.ServeHTTP(w, r)
	})
	starts(top, "can't use the storage", "")
	c.server.Mend()
	starts(top, "<nil>", top)
	starts(top+"-other", "backup stop", top)
}
