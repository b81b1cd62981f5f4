package runtime

import (
	"context"
	"maps"
	"slices"
	"time"
)

// Modules without users stay in memory for a short time, for commands that run again. Reading the
// code of a small Go guest from disk takes about 30 ms.
const (
	// mostUnused and mostUnusedBytes limit such modules. The newest one stays even if it is larger.
	mostUnused, mostUnusedBytes = 8, 64 << 20
	unusedFor                   = 30 * time.Second
	// neededFor replaces these limits for the modules of instances on other nodes. This node loads
	// them when it expects to take the instances over.
	neededFor = 5 * time.Minute
	// loadedPerByte is about how much memory a loaded module takes for each of its bytes.
	loadedPerByte = 3
)

// Release releases the module. Its code stays in memory for some time.
func (m *Module) Release() {
	e := m.engine
	e.mu.Lock()
	m.users--
	unused := m.users == 0
	if unused && m.err != nil { // the next caller tries again
		delete(e.modules, m.hash)
	} else if unused {
		e.unused, m.released = append(e.unused, m), time.Now()
	}
	e.mu.Unlock()
	if unused {
		e.dropExpired()
	}
}

// Keep names the modules whose instances this node may have to take over. A complete list replaces
// the earlier ones.
func (e *Engine) Keep(hashes []string, complete bool) {
	e.mu.Lock()
	if complete {
		e.needed = map[string]bool{}
	}
	if e.needed != nil {
		for _, hash := range hashes {
			e.needed[hash] = true
		}
	}
	e.mu.Unlock()
	e.dropExpired()
}

// DropIdleCode removes all modules without users from memory, and returns about how many bytes they
// took. Their code stays on disk.
func (e *Engine) DropIdleCode() (bytes int64) {
	return e.drop(func() []*Module { return slices.Clone(e.unused) })
}

func (e *Engine) dropExpired() {
	e.drop(func() []*Module {
		old, next := expired(e.unused, e.needed, time.Now())
		if len(old) < len(e.unused) {
			e.expiry.Reset(next)
		}
		return old
	})
}

// expired returns the unused modules that exceed a limit, and how soon the next one is too old.
func expired(unused []*Module, needed map[string]bool, now time.Time) (old []*Module, next time.Duration) {
	count, bytes, next := 0, int64(0), neededFor
	for _, m := range slices.Backward(unused) {
		left, fits := neededFor, true
		if !needed[m.hash] {
			count, bytes = count+1, bytes+m.size
			left, fits = unusedFor, count == 1 || count <= mostUnused && bytes <= mostUnusedBytes
		}
		if left -= now.Sub(m.released); left > 0 && fits {
			next = min(next, left)
		} else {
			old = append(old, m)
		}
	}
	return old, next
}

// drop closes unused modules, and returns their size. It calls choose with e.mu held.
func (e *Engine) drop(choose func() []*Module) (bytes int64) {
	e.dropping.Lock()
	defer e.dropping.Unlock()
	e.mu.Lock()
	chosen := choose()
	for _, m := range chosen {
		delete(e.modules, m.hash)
	}
	e.unused = slices.DeleteFunc(e.unused, func(m *Module) bool { return e.modules[m.hash] != m })
	e.mu.Unlock()
	for _, m := range chosen {
		if err := m.compiled.Close(context.Background()); err != nil {
			e.log.Warn("failed to release compiled code", "module", m.hash, "err", err)
		}
		bytes += m.size
	}
	e.returnGarbage(int(bytes))
	return bytes
}

// recordFiles returns a context to compile a module with. If that succeeds, the caller calls
// record, so that [Engine.NeededCode] knows the module's files.
func (e *Engine) recordFiles(ctx context.Context, hash string) (_ context.Context, record func()) {
	if !keptHash.MatchString(hash) {
		return ctx, func() {}
	}
	return e.code.RecordFiles(ctx, hash)
}

// NeededCode describes the files in the cache directory that must not be deleted.
type NeededCode struct {
	// Paths has the files of the modules in memory, and of those given to [Engine.Keep].
	Paths map[string]bool
	// Since is when the oldest running compiler started. Newer files may belong to it.
	Since time.Time
	// Complete is false until the engine knows which instances it may have to take over.
	Complete bool
}

// NeededCode returns the files that running instances need, here or after a failover.
func (e *Engine) NeededCode() NeededCode {
	code := NeededCode{Paths: map[string]bool{}, Since: e.progress.oldest()}
	e.mu.Lock()
	hashes := slices.AppendSeq(slices.Collect(maps.Keys(e.modules)), maps.Keys(e.needed))
	code.Complete = e.needed != nil
	e.mu.Unlock()
	for _, hash := range hashes {
		for _, path := range e.code.FilesOf(hash) {
			code.Paths[path] = true
		}
	}
	return code
}
