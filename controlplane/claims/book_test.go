package claims

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var began = time.Now()

// claim returns a claim whose times are in minutes.
func claim(schedule, holder string, due, claimed int) *pb.Claim {
	at := func(n int) *timestamppb.Timestamp { return timestamppb.New(began.Add(time.Duration(n) * time.Minute)) }
	return &pb.Claim{ScheduleId: schedule, Holder: holder, DueAt: at(due), ClaimedAt: at(claimed)}
}

func read(t *testing.T, path string) *Book {
	t.Helper()
	b := New(path)
	if err := b.Read(); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestOnlyTheFirstClaimCountsAlsoAfterRestarts(t *testing.T) {
	path := filepath.Join(t.TempDir(), "claims")
	for _, step := range []struct {
		what     string
		claim    *pb.Claim
		accepted bool
	}{
		{"the first", claim("job", "a", 0, 0), true},
		{"another holder", claim("job", "b", 0, 1), false},
		{"another schedule", claim("other", "b", 0, 1), true},
		{"a retry", claim("job", "a", 0, 7), true},
		{"the first attempt, late", claim("job", "a", 0, 0), true},
		{"a time that the run has made up for", claim("job", "b", 5, 8), false},
		{"the next time", claim("job", "b", 10, 10), true},
		{"a retry after the next time", claim("job", "a", 0, 11), false},
		{"a clock that is a day ahead", claim("job", "b", 15, 1440), true},
		{"the corrected clock", claim("job", "b", 20, 20), true},
		{"months ago", claim("ended", "a", -90_000, -90_000), true},
		{"what was forgotten", claim("ended", "b", -90_000, 0), true},
	} {
		if earlier, err := read(t, path).Keep(t.Context(), step.claim); err != nil || (earlier == nil) != step.accepted {
			t.Errorf("%s: the earlier claim is %v, %v", step.what, earlier, err)
		}
	}
}

func TestClaimIsNotAcceptedUntilTheDiskHasIt(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	b, c := New(filepath.Join(dir, "claims")), claim("job", "a", 0, 0)
	for range 2 {
		if _, err := b.Keep(t.Context(), c); err == nil {
			t.Fatal("it was accepted without a file")
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if earlier, err := b.Keep(t.Context(), c); earlier != nil || err != nil || len(read(t, b.path).last) != 1 {
		t.Errorf("with a working disk: %v, %v", earlier, err)
	}
}

func TestConcurrentClaimsHaveOneWinnerEach(t *testing.T) {
	const schedules = 50
	b := New(filepath.Join(t.TempDir(), "claims"))
	var (
		work sync.WaitGroup
		won  atomic.Int32
	)
	for n := range 4 * schedules {
		work.Go(func() {
			switch earlier, err := b.Keep(t.Context(), claim(fmt.Sprint(n/4), fmt.Sprint(n), 0, 0)); {
			case err != nil:
				t.Error(err)
			case earlier == nil:
				won.Add(1)
			}
		})
	}
	work.Wait()
	if stored := len(read(t, b.path).last); won.Load() != schedules || stored != schedules {
		t.Errorf("%d claims won and %d are stored, want %d", won.Load(), stored, schedules)
	}
}
