package journal

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// promises has the revisions that Wait has confirmed to be on disk.
type promises struct {
	mu  sync.Mutex
	ids map[string]uint64
}

func (p *promises) note(id string, revision uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ids[id] = revision
}

func (p *promises) now() map[string]uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.ids)
}

// Many instances change while the file is constantly compacted. Copies of the file show what a
// killed process would find after a restart.
func TestHammerAcknowledgedEntriesSurviveAKill(t *testing.T) {
	const instances, rounds = 32, 60
	cfg := Config{Dir: t.TempDir(), CompactAbove: 4 << 10}
	j, _, stop := start(t, cfg)
	wait(t, j.SetMeta("epoch", []byte{1})) // the file is there
	p := &promises{ids: map[string]uint64{}}
	var work, copies sync.WaitGroup
	for n := range instances {
		work.Go(func() {
			id := fmt.Sprint("instance-", n)
			for r := uint64(1); r <= rounds; r++ {
				j.Put(record(fmt.Sprint("passing-", n), r, r))
				ticket := j.Put(record(id, r/10, r))
				j.Remove(fmt.Sprint("passing-", n), r)
				if r%3 == 0 {
					continue
				}
				if err := ticket.Wait(t.Context()); err != nil {
					t.Error(err)
					return
				}
				p.note(id, r)
			}
		})
	}
	over := make(chan struct{})
	copies.Go(func() {
		for {
			checkCopy(t, cfg, p.now())
			select {
			case <-over:
				return
			default:
			}
		}
	})
	work.Wait()
	close(over)
	copies.Wait()
	stop()
	_, found := open(t, cfg)
	if len(found.Damage) != 0 || len(found.Records) != instances {
		t.Fatalf("%d records, damage %v", len(found.Records), found.Damage)
	}
	for _, rec := range found.Records {
		if rec.GetRevision() != rounds {
			t.Fatalf("%s has revision %d", rec.GetInstanceId(), rec.GetRevision())
		}
	}
}

func checkCopy(t *testing.T, cfg Config, promised map[string]uint64) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(cfg.Dir, fileName))
	if err != nil {
		t.Error(err)
		return
	}
	c, err := decode(data)
	if err != nil {
		t.Error(err)
		return
	}
	for _, d := range c.damage {
		if !d.Torn {
			t.Errorf("the copy has damage: %v", d)
		}
	}
	for id, revision := range promised {
		if got := c.records[id].GetRevision(); got < revision {
			t.Errorf("%s has revision %d in the copy, and %d was promised", id, got, revision)
		}
	}
}
