package agent

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// versionEvery is the minimum time between two versions of the journal. Each is a small write.
const versionEvery = time.Second

// version numbers the states of the journal. The voters learn only numbers that are on disk. So
// after a crash, the journal has at least the number that they know. If it has a lower one, the
// host was restored from an older copy of its disk.
type version struct {
	recovered uint64        // from before the start
	newest    atomic.Uint64 // written to the journal
	saved     atomic.Uint64 // on disk
	compared  chan struct{} // closed once no instance that the leader has rejected is left

	mu   sync.Mutex    // guards the field below
	news chan struct{} // closed and replaced when saved changes
}

// save records that a version is on disk, and wakes the report streams.
func (v *version) save(n uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.saved.Store(n)
	close(v.news)
	v.news = make(chan struct{})
}

// changed returns a channel that is closed when the next version is on disk.
func (v *version) changed() <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.news
}

// numberJournal gives the journal a new version at the start and after changes.
func (rc *recorder) numberJournal(ctx context.Context) error {
	for {
		seq, n := rc.facts.position(), rc.version.newest.Add(1)
		written := rc.noteNumber(metaVersion, n)
		for written.Wait(ctx) != nil { // the journal logs the error
			if !retry.Pause(ctx, versionEvery) {
				return nil
			}
		}
		rc.version.save(n)
		if changed := rc.facts.changed(seq); changed != nil {
			select {
			case <-changed:
			case <-ctx.Done():
				return nil
			}
		}
		if !retry.Pause(ctx, versionEvery) {
			return nil
		}
	}
}

// JournalState returns how old the journal is, or nil if there is none.
func (a *Agent) JournalState() *pb.JournalState { return a.recorder.state() }

func (rc *recorder) state() *pb.JournalState {
	if rc.journal == nil {
		return nil
	}
	select {
	case <-rc.version.compared:
		return &pb.JournalState{Version: rc.version.saved.Load()}
	default:
		return &pb.JournalState{Version: rc.version.recovered, Recovered: true}
	}
}

// versionLag is how many versions the leader may be behind another voter.
const versionLag = 1000

// exceed raises the version above the one that the voters have heard of.
func (v *version) exceed(heard uint64) {
	for {
		newest := v.newest.Load()
		if heard <= v.recovered || newest > heard || v.newest.CompareAndSwap(newest, heard+versionLag) {
			return
		}
	}
}
