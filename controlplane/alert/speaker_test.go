package alert

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// troubled is a control plane that finds another problem at each check.
type troubled struct{ Control }

func (troubled) Speaks() bool { return true }

func (troubled) Problems(context.Context) (all problem.List, _ error) {
	all.Add(problem.Critical, problem.Disk, time.Now().String(), "", "a disk hangs")
	return all, nil
}

func TestProblemsAreReportedWhileTheOwnDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		before := atomicfile.Simulator.Swap(new(func(*os.File) (bool, error) {
			<-ctx.Done()
			return true, nil
		}))
		defer atomicfile.Simulator.Store(before)
		var events atomic.Int32
		s := newService(filepath.Join(t.TempDir(), "alerts"))
		s.cfg.Control, s.cfg.Event = troubled{}, func(*pb.Event) { events.Add(1) }
		s.cfg.Voters = func() []pb.AlertServiceClient { return nil }
		if err := s.Run(ctx); err != nil || events.Load() < 10 {
			t.Errorf("%d events in a minute: %v", events.Load(), err)
		}
	})
}
