package restorer

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// The data of the app is the second of the moment that each of its parts is from.
const (
	wanted, former = 100, 200
	restoreID      = "0190a000-0000-7000-8000-000000000001"
)

// cluster is the metadata and the data of one app. Its leader is deposed at a chosen step, before
// or after that step has taken effect.
type cluster struct {
	pb.DataServiceClient

	t        *testing.T
	mu       sync.Mutex
	restore  *pb.Restore
	releases release.History
	data     map[string]int64
	refuse   func(part string, second int64) error
	left     int // until the leader is deposed
	depose   func()
	writes   []func() error // all so far, to deliver them again
	adapted  bool
}

func newCluster(t *testing.T, r *pb.Restore) *cluster {
	t.Helper()
	c := &cluster{t: t, restore: proto.CloneOf(r), refuse: func(string, int64) error { return nil }}
	c.restore.App, c.restore.RestoreId, c.restore.Phase = "a", restoreID, pb.Restore_PHASE_STOPPING
	c.restore.At, c.data = &timestamppb.Timestamp{Seconds: wanted}, map[string]int64{"a": 0, "a.more": 0, "keys": 0}
	if r.GetSource() == "" {
		c.restore.AfterReleaseId, c.data = "first", map[string]int64{"a": former, "a.more": former, "keys": former}
		c.releases = release.History{{ReleaseId: "first", State: pb.UpdateState_UPDATE_STATE_SUCCEEDED}}
	}
	return c
}

// lead lets a leader work for some half steps, or for an hour. It reports whether it was deposed.
func (c *cluster) lead(halfSteps int) bool {
	ctx, depose := context.WithTimeout(c.t.Context(), time.Hour)
	defer depose()
	c.left, c.depose = halfSteps, depose
	Run(ctx, c, "a", restoreID, slog.New(slog.DiscardHandler))
	return c.left < 0
}

func (c *cluster) step(do func() error) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left--; c.left >= 0 {
		err = do()
	}
	if c.left--; c.left < 0 {
		c.depose()
		return rpc.Errorf(rpc.NoLeader, "deposed")
	}
	return err
}

func (c *cluster) whole() bool {
	return c.data["a"] == c.data["a.more"] && c.data["a.more"] == c.data["keys"]
}

func (c *cluster) Find(_, _ string) (*pb.Restore, release.History, <-chan struct{}) {
	return proto.CloneOf(c.restore), c.releases, nil
}

func (c *cluster) Swap(_, next *pb.Restore) error {
	return c.step(func() error {
		c.restore = proto.CloneOf(next)
		for _, late := range c.writes {
			_ = late()
		}
		return nil
	})
}

func (c *cluster) Release(next *pb.Release, with uint32) error {
	return c.step(func() error {
		if !c.whole() {
			c.t.Errorf("%v with the data %v", next.GetCause(), c.data)
		}
		next.State, next.PausedAt, next.RollbackTo = pb.UpdateState_UPDATE_STATE_SUCCEEDED, timestamppb.New(c.Now()), with
		c.releases = append(release.History{next}, c.releases...)
		return nil
	})
}

func (c *cluster) Change(app string) *Change { return &Change{Data: c, App: app} }
func (c *cluster) Now() time.Time            { return time.Unix(former, 0) }
func (c *cluster) FenceAll(context.Context) error {
	return c.step(func() error { return c.refuse("fence", 0) })
}

func (c *cluster) CopyStoreNames(context.Context, *pb.Restore) error {
	return c.step(func() error { return nil })
}

// Heard simulates a command that uploads one database and then disconnects.
func (c *cluster) Heard(string) bool {
	c.data["a"] = wanted
	return false
}

func (c *cluster) Adapt(_ context.Context, _ *pb.Restore, _, name string) error {
	return c.step(func() error {
		c.adapted = c.adapted || name == "a"
		return nil
	})
}

func (c *cluster) write(fence *pb.RestoreFence, part string, at *timestamppb.Timestamp) error {
	write := func() error {
		if !proto.Equal(fence, FenceOf(c.restore)) {
			return rpc.Errorf(rpc.InvalidRequest, "fenced")
		}
		if len(c.releases) > 0 && !c.releases.Paused() {
			c.t.Errorf("%s is written while the app runs", part)
		}
		err := c.refuse(part, at.GetSeconds())
		if err == nil {
			c.data[part], c.adapted = at.GetSeconds(), false
		}
		return err
	}
	c.mu.Lock()
	c.writes = append(c.writes, write)
	c.mu.Unlock()
	return c.step(write)
}

func (c *cluster) CompareDatabases(
	_ context.Context, req *pb.CompareDatabasesRequest, _ ...grpc.CallOption,
) (*pb.CompareDatabasesResponse, error) {
	resp, then := &pb.CompareDatabasesResponse{}, &pb.DatabaseSummary{SizeBytes: 1}
	for _, ending := range []string{"", ".more"} {
		resp.Databases = append(resp.Databases, &pb.DatabaseComparison{Name: req.GetApp() + ending, Then: then, Changed: true})
	}
	return resp, c.step(func() error { return c.refuse("history", req.GetAt().GetSeconds()) })
}

func (c *cluster) RestoreDatabase(
	_ context.Context, req *pb.RestoreDatabaseRequest, _ ...grpc.CallOption,
) (*pb.RestoreDatabaseResponse, error) {
	return nil, c.write(req.GetFence(), req.GetTarget(), req.GetAt())
}

func (c *cluster) DeleteDatabase(
	_ context.Context, req *pb.DeleteDatabaseRequest, _ ...grpc.CallOption,
) (*pb.DeleteDatabaseResponse, error) {
	return nil, c.write(req.GetFence(), req.GetDatabase(), nil)
}

func (c *cluster) RestoreBuckets(
	_ context.Context, req *pb.RestoreBucketsRequest, _ ...grpc.CallOption,
) (*pb.RestoreBucketsResponse, error) {
	if req.GetDryRun() {
		return &pb.RestoreBucketsResponse{}, nil
	}
	return nil, c.write(req.GetFence(), "keys", req.GetAt())
}

func TestAppComesBackWholeIfTheLeaderChangesAtAnyStep(t *testing.T) {
	for name, tc := range map[string]struct {
		restore *pb.Restore
		refused string
		code    rpc.Code
		want    int64
	}{
		"restore":          {restore: &pb.Restore{Release: 7}, want: wanted},
		"full disk":        {&pb.Restore{Release: 7}, "a.more", rpc.ResourceExhausted, former},
		"history gone":     {&pb.Restore{}, "history", rpc.InvalidRequest, former},
		"no quorum":        {&pb.Restore{}, "history", rpc.NoLeader, former},
		"closed laptop":    {restore: &pb.Restore{Upload: true}, want: former},
		"clone":            {restore: &pb.Restore{Source: "b"}, want: wanted},
		"clone, full disk": {&pb.Restore{Source: "b"}, "a.more", rpc.ResourceExhausted, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			for halfSteps, deposed := 0, true; deposed && halfSteps < 60; halfSteps++ {
				c := newCluster(t, tc.restore)
				c.refuse = func(part string, second int64) error {
					if part == tc.refused && second == wanted {
						return rpc.Errorf(tc.code, "refused")
					}
					return nil
				}
				deposed = c.lead(halfSteps)
				c.lead(1e6)
				r, restored := c.restore, tc.want == wanted
				if InProgress(r) || !c.whole() || c.data["a"] != tc.want || (r.GetFailure() == nil) != restored {
					t.Fatalf("%s, deposed at %d: the data is %v after %v", name, halfSteps, c.data, r)
				}
				if clone := r.GetSource() != ""; clone && c.adapted != restored ||
					!clone && (len(c.releases) != 3 || (c.releases[0].GetRollbackTo() == 7) != restored) {
					t.Fatalf("%s, deposed at %d: adapted is %v, and the releases are %v", name, halfSteps, c.adapted, c.releases)
				}
			}
		})
	}
}

func TestRestoreThatCanNotBeUndoneIsFinishedWhenThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, full := newCluster(t, &pb.Restore{}), true
		c.refuse = func(part string, second int64) error {
			if second == former {
				return rpc.Errorf(rpc.InvalidRequest, "the history is too short")
			} else if full && part == "a.more" {
				return rpc.Errorf(rpc.ResourceExhausted, "the disk is full")
			}
			return nil
		}
		if c.lead(200); !c.releases.Paused() || !strings.Contains(c.restore.GetStuck(), "disk is full") {
			t.Fatalf("with mixed data, the restore is %v", c.restore)
		}
		full = false
		if c.lead(1e6); c.releases.Paused() || c.data["a.more"] != wanted || c.restore.GetFailure() != nil {
			t.Errorf("with room, the restore is %v", c.restore)
		}
	})
}

func TestAppThatAnEarlierVersionHasStartedIsLeftAlone(t *testing.T) {
	for halfSteps := range 18 {
		c := newCluster(t, &pb.Restore{})
		c.lead(halfSteps)
		c.releases = append(release.History{{ReleaseId: "rollback", State: pb.UpdateState_UPDATE_STATE_SUCCEEDED}}, c.releases...)
		if c.lead(1e6); InProgress(c.restore) || c.restore.GetFailure() == nil || c.releases.NewestID() != "rollback" {
			t.Errorf("deposed at %d: the restore is %v", halfSteps, c.restore)
		}
	}
}

func TestStartThatFailsDuringAChangeOfLeaderIsRepeated(t *testing.T) {
	c := newCluster(t, &pb.Restore{})
	c.lead(1e6)
	c.restore.Phase = pb.Restore_PHASE_STARTING
	release.Fail(c.releases[0], "web", &pb.StartFailure{ErrorCode: string(rpc.InvalidRequest)}, nil)
	c.releases[0].State = pb.UpdateState_UPDATE_STATE_FAILED
	if c.lead(1e6); c.restore.GetFailure() != nil || c.releases.Current().GetCause() != release.Resume {
		t.Errorf("the restore is %v, with the releases %v", c.restore, c.releases)
	}
}

// The databases of this cluster are not at the default provider.
func TestTokenForAnAppRestoresNoDatabaseOfAnotherProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, &pb.Restore{Limited: true})
		c.lead(1e6)
		if c.restore.GetFailure().GetErrorCode() != string(rpc.PermissionDenied) || len(c.writes) > 0 || c.releases.Paused() {
			t.Errorf("after %d writes, the restore is %v", len(c.writes), c.restore)
		}
	})
}

func TestUploadIsNotUndoneWhileANodeMayStillStoreItsBlobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, &pb.Restore{Upload: true})
		c.refuse = func(part string, _ int64) error {
			if part == "fence" && !c.whole() {
				return rpc.Errorf(rpc.CommunicationFailure, "a node doesn't answer")
			}
			return nil
		}
		c.lead(200)
		if len(c.writes) > 0 || !c.releases.Paused() {
			t.Errorf("after %d writes, the restore is %v", len(c.writes), c.restore)
		}
	})
}
