package operator

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// anyCopy can be embedded: a field named Copy would hide the method.
type anyCopy = Copy

// readCopy is a copy that counts how often it is read in the background.
type readCopy struct {
	anyCopy

	state *pb.DataCopy
	reads atomic.Int32
}

func (c *readCopy) Copy() *pb.DataCopy        { return c.state }
func (*readCopy) Ready(context.Context) error { return nil }

func (c *readCopy) Verify(_ context.Context, pace damage.Pace) ([]damage.Finding, error) {
	if pace == damage.Background {
		c.reads.Add(1)
	}
	return nil, nil
}

func TestCopiesAreReadSoonAfterTheStartAndSeveralTimesADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		current, abandoned := &readCopy{state: &pb.DataCopy{LeaderId: "n1"}}, &readCopy{state: &pb.DataCopy{}}
		s := &Service{copies: map[string]Copy{raftcopy.Metadata: &readCopy{}, raftcopy.Keys: abandoned, raftcopy.Databases: current}}
		go s.keepVerifying(t.Context())
		for _, want := range []struct {
			after time.Duration
			reads int32
		}{{time.Hour, 1}, {24 * time.Hour, 4}} {
			time.Sleep(want.after)
			synctest.Wait()
			if got := current.reads.Load(); got != want.reads {
				t.Errorf("after another %s, the copy has been read %d times, want %d", want.after, got, want.reads)
			}
		}
		if abandoned.reads.Load() > 0 {
			t.Error("a copy that no leader brings up to date was read")
		}
	})
}
