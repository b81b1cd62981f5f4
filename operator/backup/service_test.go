package backup

import (
	"context"
	"errors"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// fakeLeader believes that it leads in a term.
type fakeLeader struct {
	Cluster

	term    uint64
	barrier error
}

func (l fakeLeader) Leadership() cluster.Leadership {
	return cluster.Leadership{Self: true, Term: l.term}
}
func (l fakeLeader) Barrier(context.Context) error { return l.barrier }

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
