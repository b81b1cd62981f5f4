package journal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// maxGrowth is how many times larger than its live entries the file may become before a compaction.
// On average, each byte is then rewritten less than once.
const maxGrowth = 4

// Run writes entries to disk until ctx ends, and then the remaining ones. The journal accepts no
// entries afterwards.
//
// If the disk hangs at the end, Run returns after Config.FlushTimeout and leaves behind the
// goroutine that is stuck in a system call.
func (j *Journal) Run(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- j.write(ctx) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(j.cfg.FlushTimeout):
		j.mu.Lock()
		j.closed = true
		j.mu.Unlock()
		return fmt.Errorf("journal: the disk of %s has not responded for %s; the last entries may be lost", j.path, j.cfg.FlushTimeout)
	}
}

// write runs in the only goroutine that accesses the disk.
func (j *Journal) write(ctx context.Context) error {
	w := &writer{journal: j}
	defer w.drop()
	again := retry.Backoff{First: j.cfg.Retry, Most: longestRetry}
	for {
		last := ctx.Err() != nil
		err := w.commit(last)
		if last {
			return err
		}
		if err == nil {
			again.Reset()
			runtime.Gosched() // let the callers that waited go on before the next write
			select {
			case <-ctx.Done():
			case <-j.wake:
			}
			continue
		}
		again.Wait(ctx)
	}
}

// writer writes the file.
type writer struct {
	journal *Journal
	file    *atomicfile.Log // nil if the next batch must go to a new file
	size    int64           // size of the file
	patient int64           // no compaction below this size, because one has failed
}

// commit writes and syncs all waiting entries.
func (w *writer) commit(last bool) error {
	b, ok := w.take(last)
	if !ok {
		return nil
	}
	w.journal.metrics.began.Store(time.Now().UnixNano())
	err := w.put(b)
	w.journal.metrics.began.Store(0)
	w.journal.settle(b, w.size, err)
	return err
}

// batch is what is written with one sync.
type batch struct {
	number  uint64 // of the last group in it
	group   *group // the group written for the first time; nil in a retry
	changes [][]byte
	fresh   bool     // replace the file with one that has
	all     [][]byte // these frames
}

// take returns the batch to write next, or false if there is nothing to write. If last is set, it
// also closes the journal, so that no entry can follow.
func (w *writer) take(last bool) (batch, bool) {
	j := w.journal
	j.mu.Lock()
	defer j.mu.Unlock()
	j.closed = j.closed || last
	if j.waiting == nil && j.durable == j.newest.number {
		return batch{}, false
	}
	b := batch{number: j.newest.number, group: j.waiting, changes: make([][]byte, 0, len(j.changes))}
	j.waiting = nil
	var added int64
	for k, frame := range j.changes {
		b.changes = append(b.changes, frame)
		added += int64(len(frame))
		if e, ok := j.held[k]; ok && !e.written {
			e.written = true
			j.held[k] = e
		}
	}
	clear(j.changes)
	if b.fresh = w.outgrown(added, j.heldBytes); b.fresh {
		b.all = make([][]byte, 0, len(j.held))
		for _, e := range j.held {
			b.all = append(b.all, e.frame)
		}
	}
	return b, true
}

// outgrown reports whether the file must be replaced instead of growing by the given number of
// bytes.
func (w *writer) outgrown(added, held int64) bool {
	size := w.size + added
	return w.file == nil || size > max(w.journal.cfg.CompactAbove, w.patient, maxGrowth*held)
}

// settle publishes the result of writing a batch.
func (j *Journal) settle(b batch, size int64, err error) {
	if err != nil {
		j.metrics.failures.Inc()
	}
	j.mu.Lock()
	before := j.trouble
	if j.trouble = err; err == nil {
		j.durable, j.fileBytes = b.number, size
	}
	if b.group != nil {
		close(b.group.tried)
	}
	j.mu.Unlock()
	switch {
	case err != nil && before == nil:
		j.log.Error("could not write records to disk; keeping them in memory and retrying", "err", err)
	case err == nil && before != nil:
		j.log.Info("the disk works again; all records are written", "path", j.path)
	}
}

func (w *writer) put(b batch) error {
	if b.fresh {
		err := w.replace(b.all)
		if err == nil || w.file == nil {
			return err
		}
		w.journal.log.Warn("could not compact the journal; retrying when it has grown further", "err", err)
		w.patient = 2 * w.size
	}
	return w.append(b.changes)
}

// append adds frames to the file. After an error it gives up the file, which lacks them.
func (w *writer) append(frames [][]byte) error {
	if len(frames) == 0 {
		return nil
	}
	if err := w.store(w.file, frames); err != nil {
		w.drop()
		return diskError("write", w.journal.path, err)
	}
	return nil
}

// replace atomically replaces the file with a new one that has these frames. Until the rename, the
// old file stays intact and in use.
func (w *writer) replace(frames [][]byte) error {
	j := w.journal
	path := j.path + ".new"
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return diskError("write", path, err)
	}
	fresh := &atomicfile.Log{File: f}
	if err := w.store(fresh, append([][]byte{header()}, frames...)); err != nil {
		return errors.Join(diskError("write", path, err), atomicfile.Discard(f))
	}
	if j.evidence {
		w.keepAside()
		j.evidence = false
	}
	w.drop()
	if err := atomicfile.Rename(path, j.path); err != nil {
		return errors.Join(diskError("replace", j.path, err), f.Close())
	}
	w.file, w.patient = fresh, 0
	j.metrics.compactions.Inc()
	return nil
}

func (w *writer) store(to *atomicfile.Log, frames [][]byte) error {
	defer prometheus.NewTimer(w.journal.metrics.sync).ObserveDuration()
	err := to.Append(slices.Concat(frames...))
	if err == nil {
		w.size = to.Size()
	}
	return err
}

// drop closes the file and stops using it.
func (w *writer) drop() {
	if w.file != nil {
		_ = w.file.File.Close() // what counts of it is synced
		w.file = nil
	}
}
