package queue_test

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/queue"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

func TestRestoreHoldsTheJobsThatDoNotWaitAnyMore(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{Key: "charge"})
	r.send(capability.Job{Delay: time.Hour})
	restore := replica.Restore{Provider: capability.QueueDatabases, Name: "shop", Target: "shop", At: r.group.Now(), Quota: 1 << 30}
	restore.HoldJobs = true
	r.end(r.claim("one", 1)[0], pb.JobOutcome_RESULT_SUCCEEDED, 0)
	_, err := r.group.Restore(t.Context(), restore)
	r.must(err)
	r.want("1 0 0")

	fresh := r.send(capability.Job{Key: "charge"})
	got := r.claim("one", 5)
	if len(got) != 1 || got[0].GetId() != fresh {
		t.Fatalf("the worker got %v, want only %s", got, fresh)
	}
	if n := r.change(release); n != 1 {
		t.Errorf("%d jobs were released", n)
	}
	r.want("2 1 0")
}

var release = &pb.ChangeJobsRequest{Action: pb.ChangeJobsRequest_ACTION_RELEASE}

func TestLoadHoldsAllJobsOfAnotherDatabase(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{})
	r.claim("one", 1)
	r.exec(r.sql(), `WITH RECURSIVE up(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM up WHERE n < 4500)
INSERT INTO wasmatrix_jobs (id, queue, state, due, sent, data)
SELECT 'job' || n, 'mail', iif(n > 1, 'waiting', 'dead'), 0, 0, '' FROM up`)
	var file []byte
	of := &pb.DumpDatabaseRequest{ProviderId: capability.QueueDatabases, Database: "shop", At: timestamppb.New(r.group.Now())}
	r.must(r.group.DumpAt(t.Context(), of, func(from io.Reader, _ int64) (err error) {
		file, err = io.ReadAll(from)
		return err
	}))
	hold := replica.Replacement{HoldJobs: true}
	_, err := r.group.LoadFor(t.Context(), hold, capability.QueueDatabases, "whole", bytes.NewReader(file), 1<<30)
	r.must(err)
	for _, part := range [][2]int{{2 * pages.BlockSize, len(file)}, {0, 2 * pages.BlockSize}} {
		_, err = r.group.LoadPart(t.Context(), hold, capability.QueueDatabases, "parts", bytes.NewReader(file[part[0]:part[1]]),
			int64(part[0]), int64(len(file)))
		r.must(err)
	}
	all, err := r.List(t.Context())
	r.must(err)
	var got []string
	for _, q := range all {
		got = append(got, fmt.Sprint(q.GetName(), " ", q.GetWaiting(), q.GetRunning(), q.GetHeld(), q.GetDead()))
	}
	if want := []string{"parts/mail 0 0 4500 1", "shop/mail 4499 1 0 1", "whole/mail 0 0 4500 1"}; !slices.Equal(got, want) {
		t.Errorf("the queues are %q, want %q", got, want)
	}
}

// A user may have made such a file, and it must not keep a backup from being restored.
func TestDatabaseWithADamagedSchemaIsRestored(t *testing.T) {
	r := newRig(t, time.Hour)
	file := append([]byte("SQLite format 3\x00"), make([]byte, pages.BlockSize-16)...)
	_, err := r.group.LoadPart(t.Context(), replica.Replacement{HoldJobs: true}, capability.QueueDatabases, "shop",
		bytes.NewReader(file), 0, pages.BlockSize)
	r.must(err)
}

// A restore to before the first job takes the table away. If that came between the dispatcher's
// look and its write, the worker got "no such table".
func TestTableOfJobsMayVanishDuringARound(t *testing.T) {
	r := newRig(t, time.Hour)
	r.send(capability.Job{})
	job, run := r.claim("one", 1)[0], r.sql()
	r.Close()
	var statements atomic.Int32
	r.Queues = queue.New(r.group, func() replica.Limits {
		if statements.Add(1) == 2 {
			r.exec(run, "DROP TABLE wasmatrix_jobs; DROP TABLE wasmatrix_queues")
		}
		return r.limits
	})
	t.Cleanup(r.Close)
	r.end(job, pb.JobOutcome_RESULT_SUCCEEDED, 0)
}
