package operator

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// anyCopy can be embedded: a field named Copy would hide the method.
type anyCopy = Copy

// reelected is a copy that leads again after each transfer.
type reelected struct {
	anyCopy

	errs  map[string]error
	tried string // the ids of the nodes to which a transfer began
}

func (*reelected) LeadsIn() uint64 { return 7 }

func (c *reelected) HandOver(_ context.Context, nodeID string) error {
	if !errors.Is(c.errs[nodeID], raftcopy.ErrUnfit) {
		c.tried += nodeID
	}
	return c.errs[nodeID]
}

func TestOnlyAFarLeaderHandsOverAndRarely(t *testing.T) {
	for name, c := range map[string]struct {
		least, a, b time.Duration // in milliseconds; 0 if it isn't measured
		chosenIn    uint64
		errOfB      error
		want        string // within 65 minutes
	}{
		"far":                       {least: 50, a: 3, b: 2, want: "bb"},
		"busy":                      {least: 1, a: 1, b: 1},
		"all are far":               {least: 50, a: 45, b: 30},
		"little to gain":            {least: 11, a: 1, b: 1},
		"not measured":              {a: 1, b: 1},
		"older versions":            {least: 50},
		"chosen by an operator":     {least: 50, a: 3, b: 2, chosenIn: 7},
		"chosen in an earlier term": {least: 50, a: 3, b: 2, chosenIn: 5, want: "bb"},
		"the nearest is unfit":      {least: 50, a: 3, b: 2, errOfB: raftcopy.ErrUnfit, want: "aa"},
		"the transfer fails":        {least: 50, a: 3, b: 2, errOfB: context.DeadlineExceeded, want: "bbbbbbb"},
	} {
		synctest.Test(t, func(t *testing.T) {
			voters := []*pb.RaftState{{NodeId: "a"}, {NodeId: "b"}}
			for n, usual := range []time.Duration{c.a, c.b} {
				if usual > 0 {
					voters[n].MajorityRoundTrip = durationpb.New(usual * 1e6)
				}
			}
			keys := &reelected{errs: map[string]error{"b": c.errOfB}}
			w := &farWatch{
				copies: map[string]Copy{raftcopy.Keys: keys}, log: slog.New(slog.DiscardHandler),
				voters: func(context.Context) []*pb.RaftState { return voters },
				distance: func() (cluster.Distance, bool) {
					return cluster.Distance{Least: c.least * 1e6, Usual: 150 * time.Millisecond}, c.least > 0
				},
			}
			w.chosen.Store(raftcopy.Keys, c.chosenIn)
			ctx, cancel := context.WithTimeout(t.Context(), 65*time.Minute)
			defer cancel()
			if w.run(ctx); keys.tried != c.want {
				t.Errorf("%s: transfers to %q, want %q", name, keys.tried, c.want)
			}
		})
	}
}
