package runtime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/sqltext"
)

// warming is the state of a pool whose one guest answers the requests that warm it. Like all later
// guests, it finds a new host in each request. The requests come one after another.
type warming struct {
	guest *sandbox // nil while it answers, and after it has failed
	begun bool
	err   error // why it can't become a snapshot

	generators []int  // those of Go's runtime
	random     string // the first function that has given it random numbers
	// read is the first call that may have given it data. A script's calls end on any goroutine.
	read   atomic.Pointer[string]
	kept   kept
	charge *ram.Account // for its snapshot
}

// kept describes what a warm guest remembers of the host's handles. Its connections to databases go
// on. All others are closed, and their numbers must not come to mean anything else.
type kept struct {
	descriptors      []uint32
	lastSubscription uint32
	connections      []connectionState
}

// skip makes a new host give out other numbers. Descriptors follow when the guest first uses WASI.
func (k *kept) skip(h *host, session *capability.Session) {
	if h.sql.states == nil {
		h.sql.states = slices.Clone(k.connections)
	}
	if session != nil && k.lastSubscription > 0 {
		session.SkipSubscriptions(k.lastSubscription)
	}
}

// NewWarmingPool returns a pool whose guests will begin where one guest has ended. The caller lets
// that guest answer requests, one after another, and then calls [Pool.EndWarming]. It returns an
// error if the module's guests can't be warmed.
func (e *Engine) NewWarmingPool(m *Module) (*Pool, error) {
	if m.SpeaksCGI() {
		return nil, errors.New("a command ends after one request")
	}
	return &Pool{engine: e, module: m, warming: &warming{}}, nil
}

// EndWarming makes the state of the guest the one in which all further guests begin. It returns an
// error if that isn't safe. The pool must be closed then.
func (p *Pool) EndWarming() (err error) {
	w := p.warming
	switch {
	case w.err != nil:
		return w.err
	case w.guest == nil:
		return errNotAtRest
	case w.read.Load() != nil:
		return fmt.Errorf("it uses data (%s), which all guests would remember however it changes: "+
			"warm it with a path that uses none, or remove warm", *w.read.Load())
	case w.random == scriptRandom:
		return errors.New("it generates random values with crypto, which all guests would remember: " +
			"warm it with another path, or set http-reuse instead")
	case w.random != "" && w.generators == nil:
		// Each request would draw the same numbers from a generator with that seed.
		return fmt.Errorf("it calls %s, and only Go's own generators of random numbers can get new seeds", w.random)
	}
	if p.snapshot, err = takeSnapshot(w.guest, w.generators, w.charge); err != nil {
		return err
	}
	w.close()
	p.warming, p.kept = nil, w.kept
	return nil
}

var errNotAtRest = errors.New("the guest has failed, or has not finished its work")

// note is called for each call of the host.
func (w *warming) note(function string, _ []uint64) {
	// The seeds of hash tables may stay the same, as in any server.
	ofWASI2 := strings.HasPrefix(function, "wasi:random/") && !strings.Contains(function, "insecure-seed")
	if function == "random_get" || function == scriptRandom || ofWASI2 {
		w.random = cmp.Or(w.random, function)
	}
}

// watch notes the calls of a request's session that may give the guest data. A server would replace
// what it has cached, but a snapshot never changes.
func (w *warming) watch(session *capability.Session) {
	earlier := session.Watch
	session.Watch = func(call capability.Step) {
		if returnsData(call) {
			w.read.CompareAndSwap(nil, new(call.Type+" "+call.Operation))
		}
		if earlier != nil {
			earlier(call)
		}
	}
}

// returnsData reports whether the result of a call may be outdated later. That includes failures.
func returnsData(call capability.Step) bool {
	switch call.Type {
	case capability.TypeSQL: // drivers and frameworks prepare their connections with the others
		return slices.ContainsFunc(sqltext.Split("", call.Text), func(s sqltext.Statement) bool {
			word, rest := capability.Keyword(s.Text)
			return !slices.Contains([]string{"PRAGMA", "SET", "CREATE", "BEGIN", "COMMIT", "END", "ROLLBACK"}, word) ||
				word == "PRAGMA" && strings.Contains(strings.ToLower(rest), "user_version")
		})
	case capability.TypeMessaging:
		return call.Operation == "request" || call.Operation == "receive"
	}
	return true
}

// begin takes the guest after it has started.
func (w *warming) begin(i *Instance) {
	if w.begun { // it replaces a guest that has failed
		w.err = cmp.Or(w.err, errNotAtRest)
	}
	w.begun, w.charge = true, i.snapshotAccount()
	if err := i.findState(i.memory.memories); err != nil {
		w.err = cmp.Or(w.err, err)
		return
	}
	// Later, the memory may have copies of generators.
	if i.module != nil && len(i.memories) > 0 && w.random != "" {
		if all := findGenerators(i.memories[0].reserved[:i.memories[0].size]); len(all) == runtimeGenerators {
			w.generators = all
		}
	}
}

// take returns the guest for the next request, or nil.
func (w *warming) take() (guest *sandbox) {
	guest, w.guest = w.guest, nil
	return guest
}

// noteHandles records the handles that the guest has after a request, before the host closes them.
func (w *warming) noteHandles(i *Instance) {
	h := i.host
	switch {
	case len(h.sql.transactions) > 0: // later statements would run without it
		w.err = cmp.Or(w.err, errors.New("it keeps a transaction open after a request"))
	case i.guest != nil && i.guest.Handles() > 0: // a component traps if it uses a closed one
		w.err = cmp.Or(w.err, fmt.Errorf("the component keeps %d handles of the host after a request", i.guest.Handles()))
	}
	if h.wasi != nil {
		w.kept.descriptors = h.wasi.Kept()
	}
	w.kept.connections = slices.Clone(h.sql.states)
	if h.spec.Session != nil {
		w.kept.lastSubscription = h.spec.Session.LastSubscription()
	}
}

// keep takes the guest back after a request, and reports whether it can go on.
func (w *warming) keep(i *Instance) bool {
	if i.unwound || i.failed || w.err != nil {
		return false
	}
	i.work.fuel.empty()
	if i.guest != nil {
		i.guest.Reset()
	}
	w.guest = i.sandbox
	return true
}

func (w *warming) close() {
	if guest := w.take(); guest != nil {
		_ = guest.close(context.Background()) // fails only for modules that have ended with an exit code
	}
}
