package runtime

import "github.com/wasmatrix/wasmatrix/runtime/files"

// sharedFiles lets the guests of a family take turns with the file system of the main process. A
// guest holds it until its function of the host returns, so each such function is atomic.
type sharedFiles struct {
	lock   chan struct{} // has a token while a guest holds the files, and guards the fields below
	holder *work
	torn   bool // a guest has ended in the middle of an operation
}

// Files implements [native.Guest].
func (r *scriptRun) Files() *files.FS {
	f := r.host.spec.family
	if f == nil {
		return r.host.openFiles()
	}
	f.spec.Process.Progress.Add(1)
	if !r.hasFiles {
		r.host.work.stack.check() // it must not fail during the operation
		if !r.tryFiles() {
			r.Block(func() { r.awaitFiles(r.ctx.Done()) })
		}
	}
	if f.files.torn {
		interrupt()
	}
	f.files.holder = r.host.work
	return f.main.host.openFiles()
}

func (r *scriptRun) tryFiles() bool {
	select {
	case r.host.spec.family.files.lock <- struct{}{}:
		r.hasFiles = true
	default:
	}
	return r.hasFiles
}

func (r *scriptRun) awaitFiles(canceled <-chan struct{}) {
	select {
	case r.host.spec.family.files.lock <- struct{}{}:
		r.hasFiles = true
	case <-canceled:
	}
}

// ReleaseFiles implements [js.Scheduler].
func (r *scriptRun) ReleaseFiles() {
	if r.hasFiles {
		r.hasFiles = false
		<-r.host.spec.family.files.lock
	}
}

// AbandonFiles implements [native.Guest].
func (r *scriptRun) AbandonFiles(abandon func()) {
	if r.host.spec.family != nil && !r.hasFiles && !r.tryFiles() {
		r.Leave()
		r.awaitFiles(nil)
	}
	defer r.ReleaseFiles()
	abandon()
}

// shareFiles sets the hooks of the family's file system. They pause the guest that holds it, but
// end it only together with the main process. So a killed child finishes its operation first.
func (f *family) shareFiles(cfg *files.Config) {
	shared, main := &f.files, f.main.host
	cfg.Yield = func() {
		shared.torn = true
		shared.holder.yield(main.ctx)
		shared.torn = false
	}
	cfg.Block = func(do func()) {
		shared.torn = true
		shared.holder.block(main.ctx, do)
		shared.torn = false
	}
}
