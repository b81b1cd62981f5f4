package ram

import "context"

// Purpose says what memory is used for.
type Purpose int

// The purposes. Those before Code decide which app holds the most.
const (
	Guests    Purpose = iota // linear memories
	Work                     // what the host computes or buffers for a guest
	Databases                // connections of SQLite
	Messages                 // on their way to a client or a guest
	Volumes                  // names, and contents that are not stored yet
	Code                     // modules, their compiled code and their snapshots
	Compilers                // child processes
	Node                     // the rest of the node's process
	// Caches count as free for all other purposes, so their owner must use [Budget.OnShortage].
	Caches
	purposes
)

func (p Purpose) String() string {
	return [purposes]string{"guests", "work", "databases", "messages", "volumes", "code", "compilers", "node", "caches"}[p]
}

// Use describes the memory of an account.
type Use struct {
	// App is the app, or an instance without one. It is empty for what apps share.
	App string
	For Purpose
	// Heap says that the memory is on Go's heap, and not mapped or in another process.
	Heap bool
	// Reserved says that the memory was promised. [Account.Take] ends others for it, and fails only
	// with its context.
	Reserved bool
	// End makes the holder give back its memory soon, because its app holds the most while another
	// app waits. It must not wait. It may be nil.
	End func(cause error)
}

// TrialOf returns the [Use.App] for the trial of an app. Nothing is ended to make room for a trial.
func TrialOf(app string) string { return app + trialEnding }

const trialEnding = " (trial)"

// Account is the memory of one holder, in bytes. It is safe for concurrent use. Its methods call no
// function of another package, so callers may hold their own locks. An empty one needs no Close.
type Account struct {
	budget *Budget
	use    Use

	// Guarded by Budget.mu.
	held      int64
	heap      int64 // the part of held that is on Go's heap
	ended     bool  // End was called, and the account has not been empty since
	closed    bool
	preferred bool
}

// Open returns an empty account.
func (b *Budget) Open(use Use) *Account {
	if b == nil {
		return nil
	}
	return &Account{budget: b, use: use}
}

// Take charges bytes, and waits until they fit. It returns the cause of the context's end, or an
// [*Error] after ten seconds without progress. New code and a new compiler first wait for the
// compilers that run. A compiler then waits for a minute.
func (a *Account) Take(ctx context.Context, bytes int64) error {
	if a.Try(bytes) {
		return nil
	}
	return a.budget.await(ctx, a, bytes)
}

// Try charges bytes if they fit now, and reports whether they did.
func (a *Account) Try(bytes int64) bool {
	if a == nil || bytes == 0 {
		return true
	}
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.grantLocked(a, bytes)
}

// Prefer frees the account from its app's share for work. It is for a holder that gives back much
// more when it has finished.
func (a *Account) Prefer() {
	if a != nil {
		a.budget.mu.Lock()
		defer a.budget.mu.Unlock()
		a.preferred = true
	}
}

// Refuse returns the [*Error] for a caller that gives up after [Account.Try].
func (a *Account) Refuse(bytes int64) error {
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.refuseLocked(a.use.App, a.use.For, bytes)
}

// Add charges bytes even if they don't fit. It is for memory that exists already.
func (a *Account) Add(bytes int64) {
	if a == nil || bytes == 0 {
		return
	}
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setLocked(a, a.held+bytes)
}

// Give gives bytes back.
func (a *Account) Give(bytes int64) { a.Add(-bytes) }

// Set is like [Account.Add], for the new total of the account.
func (a *Account) Set(bytes int64) {
	if a == nil {
		return
	}
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setLocked(a, bytes)
}

// SetHeap says how many of the charged bytes are on Go's heap, for an account without [Use].Heap.
// The node measures its heap, and would charge these bytes again.
func (a *Account) SetHeap(bytes int64) {
	if a == nil {
		return
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.budget.setHeapLocked(a, bytes)
}

// Close gives everything back. Later charges are ignored.
func (a *Account) Close() {
	if a == nil {
		return
	}
	b := a.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setLocked(a, 0)
	a.closed = true
}
