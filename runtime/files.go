package runtime

import (
	"context"
	"math"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// openFiles returns the file system of a guest that needs no lock for it. closeKept closes it, so a
// reused guest keeps its files.
func (h *host) openFiles() *files.FS {
	if h.files == nil {
		h.files = files.New(h.filesConfig())
		if h.spec.Process != nil {
			h.files.UseLinuxPaths()
		}
	}
	return h.files
}

func (h *host) filesConfig() files.Config {
	cfg := files.Config{
		Mounts: h.spec.Files, Limit: int64(min(h.spec.Scratch, math.MaxInt64)), Dir: h.engine.scratchDir,
		DiskFull: h.engine.diskFull, Yield: func() { h.work.yield(h.ctx) },
		Loses: h.spec.LosesFile, Refuses: h.spec.RefusesFile, RefusesCommit: h.spec.RefusesCommit,
	}
	if h.spec.Process != nil {
		cfg.Disk, cfg.Block = h.spec.Process.Disk, func(do func()) { h.work.block(h.ctx, do) }
		cfg.Disk.OwnSQLite = true
	}
	return cfg
}

// sharesFiles reports whether the guest needs the lock of a [files.Shared].
func (h *host) sharesFiles() bool { return h.spec.Process != nil && h.spec.Process.Disk.Shared != nil }

// mainHost returns that of the main process for a child, and h for other guests.
func (h *host) mainHost() *host {
	if f := h.spec.family; f != nil {
		return f.main.host
	}
	return h
}

// fileUser returns the guest as a user of the shared files. An operation ends its guest only
// together with the main process, so the operation of a killed child keeps to the limits of CPU.
func (h *host) fileUser() *files.User {
	if h.user == nil {
		main := h.mainHost()
		h.user = &files.User{
			Shared: h.spec.Process.Disk.Shared, Life: main.ctx,
			Yield: func() { h.work.yield(main.ctx) }, Block: func(do func()) { h.awaitFiles(main.ctx, do) },
		}
	}
	return h.user
}

// joinFiles mounts the disk of a process before its guest begins.
func (h *host) joinFiles() error {
	if !h.sharesFiles() || h.spec.child != nil {
		return nil
	}
	f := h.openFiles()
	defer h.unlockFiles()
	h.lockFiles()
	return f.Join()
}

// lockFiles returns the file system, which the guest may use until unlockFiles.
func (h *host) lockFiles() *files.FS {
	if !h.sharesFiles() {
		return h.openFiles()
	}
	h.spec.Process.Main().Progress.Add(1)
	h.work.stack.check() // it must not fail during the operation
	if u := h.fileUser(); !u.TryLock() {
		h.awaitFiles(h.ctx, func() { u.Lock(h.ctx.Done()) })
	}
	return h.mainHost().files
}

// awaitFiles blocks for the volume, or for another guest's operation.
func (h *host) awaitFiles(ctx context.Context, wait func()) {
	waiting := &h.spec.Process.Main().AwaitingFiles
	waiting.Add(1)
	defer waiting.Add(-1)
	h.work.block(ctx, wait)
}

// lockFilesInCall is like lockFiles, for a guest that lets others compute already.
func (h *host) lockFilesInCall(ctx context.Context) (*files.FS, error) {
	if h.sharesFiles() && !h.fileUser().Lock(ctx.Done()) {
		return nil, ctx.Err()
	}
	return h.mainHost().openFiles(), nil
}

func (h *host) unlockFiles() {
	if h.user != nil {
		h.user.Unlock()
	}
}

// afterRun runs a function with the files of a guest that won't compute again.
func (h *host) afterRun(use func()) {
	if h.sharesFiles() && !h.fileUser().TryLock() {
		h.work.end()
		h.user.Lock(nil)
	}
	defer h.unlockFiles()
	use()
}

func (h *host) closeFiles() {
	if h.files == nil {
		return
	}
	h.afterRun(func() {
		if err := h.files.Close(); err != nil {
			h.engine.log.Warn("failed to delete a guest's files", "err", err)
		}
	})
}

// Files implements [native.Guest].
func (r *scriptRun) Files() *files.FS { return r.host.lockFiles() }

// WithoutFiles implements [native.Guest].
func (r *scriptRun) WithoutFiles(wait func()) {
	if r.host.sharesFiles() {
		r.host.user.Without(wait)
	} else {
		r.Block(wait)
	}
}

// ReleaseFiles implements [js.Scheduler].
func (r *scriptRun) ReleaseFiles() { r.host.unlockFiles() }

// AbandonFiles implements [native.Guest].
func (r *scriptRun) AbandonFiles(abandon func()) { r.host.afterRun(abandon) }
