package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	wasm "github.com/wasmatrix/wasmatrix/runtime"
)

// This file starts and runs the guests of all instances, and tells how they ended. What they are
// for is in command.go, process.go, schedule.go, worker.go and handlers.go.

// instantiateTimeout limits one instantiation. It usually takes milliseconds, but a module's start
// section may never end, and other instances wait for the slot.
const instantiateTimeout = 5 * time.Second

// errSlowInstantiation ends an instantiation that takes too long.
var errSlowInstantiation = rpc.Errorf(rpc.Timeout, "the start section of the module runs longer than %s", instantiateTimeout)

// loadTimeout limits how long a script loads. One of several megabytes takes seconds.
const loadTimeout = 30 * time.Second

var errSlowLoad = rpc.Errorf(rpc.Timeout,
	"the script loads for longer than %s: move work from its top level into a handler", loadTimeout)

// guests starts and runs the guests of all instances.
type guests struct {
	engine    *wasm.Engine
	providers capability.Directory
	metrics   *metrics
	contact   *contact
	clock     *clock.Clock
	handlers  *handlers                                                         // for processes
	specsOf   func(ctx context.Context, app string) ([]*pb.InstanceSpec, error) // may be nil

	calls  *calls
	disks  disks
	counts counts
	// Scripts that load have a gate of their own, so that they don't hold up the guests of requests.
	starting, loading gate
}

// gate lets a few guests start at the same time, each within a time limit.
type gate struct {
	turns *share.Pool
	limit time.Duration
	slow  error // ends a start that reaches the limit
}

func newGuests(a *Agent) *guests {
	return &guests{
		engine: a.engine, providers: a.cfg.Providers, metrics: a.metrics, contact: a.contact, specsOf: a.cfg.SpecsOf,
		clock:  a.cfg.Clock,
		calls:  newCalls(a),
		counts: counts{began: time.Now(), cores: runtime.GOMAXPROCS(0)},

		starting: gate{share.NewPool(share.Limits{Size: runtime.NumCPU(), Spare: 1}), instantiateTimeout, errSlowInstantiation},
		loading:  gate{share.NewPool(share.Limits{Size: 2 * runtime.NumCPU(), PerApp: 1}), loadTimeout, errSlowLoad},
	}
}

// end describes how a guest ended, or why it could not start. Each idle instance has several on its
// stack, so it must be small.
type end struct {
	began  bool  // false if it could not start
	exited bool  // it ended by itself
	spent  bool  // it has used up its fuel
	held   bool  // it was interrupted, but its instance, which must not run twice, goes on
	code   int32 // the exit code, if it exited
	// err is why it could not start, or was interrupted. Otherwise it is nil.
	err      error
	why      string        // the failure, for people; empty if it did not fail
	noAnswer string        // why it has not answered its HTTP request, or ""
	ran      time.Duration // how long a command ran
}

func (e end) failed() bool { return e.why != "" }

// exitCode returns the exit code for a record, or nil if the guest did not exit.
func (e end) exitCode() *int32 {
	if !e.exited {
		return nil
	}
	return new(e.code)
}

// interrupted reports whether the guest had to end.
func (e end) interrupted() bool { return e.began && e.err != nil }

// trapped reports whether the guest ended because of a trap or a lack of fuel.
func (e end) trapped() bool { return e.began && !e.exited && e.err == nil }

// notBegun returns the end of a guest that could not start.
func (i *instance) notBegun(err error) end {
	if errors.Is(err, wasm.ErrOutOfFuel) {
		return end{err: err, why: i.fuelUsedUp(), spent: true}
	}
	return end{err: err, why: i.shown("instantiate: " + err.Error())}
}

func (i *instance) fuelUsedUp() string {
	return fmt.Sprintf("its fuel is used up (--fuel %d)", i.rec.Load().GetSpec().GetFuel())
}

// guestSpec adds what all guests of the instance have in common.
func (i *instance) guestSpec(s wasm.Spec) wasm.Spec {
	spec := i.rec.Load().GetSpec()
	s.Name, s.Args = i.id, append([]string{fact.DataName(spec)}, spec.GetArgs()...)
	if s.Env == nil {
		s.Env = i.env()
	}
	if c := fact.SpinComponentOf(s.Env); c != nil {
		s.Env, s.App = c.Env(), c
	}
	s.MemoryLimit, s.Fuel, s.Classes = spec.GetMemoryLimitBytes(), spec.GetFuel(), i.classes
	s.ChargedTo, s.Reserved = i.owner(), fact.ReservedMemory(spec) > 0
	s.OutOfMemory, s.Links, s.Components = i.outOfMemory, i.links, &i.components
	switch {
	case spec.GetProcess():
		s.LosesFile = i.losesFile
	case i.pooled:
		s.RefusesFile = i.refusesFile
	}
	s.RefusesCommit, s.Remark = i.refusesCommit, i.out.remarkOnce
	s.Share, s.Cap = int(spec.GetCpuMillicores()), spec.GetCpuHard()
	if s.Share == 0 { // a reservation belongs to its instance
		s.Owner = cmp.Or(s.Owner, spec.GetApp())
	}
	if i.trial != nil { // it takes nothing that was promised to the running version
		s.Reserved, s.Owner = false, i.owner()
		if !s.Cap {
			s.Share = 0
		}
	}
	s.Files, s.Scratch, s.Reuse = i.mounts(), fact.ScratchLimit(spec), s.Reuse || spec.GetHttpReuse()
	return s
}

// refusesFile says in the log why a pool can't write a file.
func (i *instance) refusesFile(name string) {
	if !i.lostFile.Swap(true) {
		i.out.remark("the program can't change %q, because a pool keeps no files; "+
			"write temporary files to /tmp, or set `process: true` and a `volume`", i.shown(name))
	}
}

// losesFile says in the log that a process expects a disk.
func (i *instance) losesFile(name string) {
	if !i.lostFile.Swap(true) {
		i.out.remark("the program has written %q, which is lost when its guest ends; "+
			"only files below the path of `volume` last", i.shown(name))
	}
}

// refusesCommit says in the log why a guest's own SQLite, such as Python's sqlite3, can't write.
func (i *instance) refusesCommit(name string) {
	if !i.lostRows.Swap(true) {
		i.out.remark("the program can't change the SQLite file %q, because the rows would end with its guest; "+
			"use the cluster's database, as docs/reference/sql-drivers.md shows, or the `volume` of a process; "+
			"keep temporary databases in /tmp", i.shown(name))
	}
}

// outOfMemory says in the log that a guest has reached its limit, before the guest's own messages.
func (i *instance) outOfMemory() {
	limit := humanize.IBytes(i.rec.Load().GetSpec().GetMemoryLimitBytes())
	i.out.remark("the guest has asked for more memory than its limit of %s; raise it with --memory", limit)
}

// owner returns the app of the instance, or else its name. A trial counts as an app of its own.
func (i *instance) owner() string {
	spec := i.rec.Load().GetSpec()
	if i.trial != nil {
		return ram.TrialOf(spec.GetApp())
	}
	return cmp.Or(spec.GetApp(), spec.GetName())
}

// instantiate calls create, which instantiates a guest. It waits for a turn first, so that only a
// few instantiations run at the same time. loads says that the guest will load a script.
func (g *guests) instantiate(ctx context.Context, i *instance, loads bool, create func(context.Context) error) error {
	through, limited := g.starting, context.WithTimeoutCause
	if loads {
		through, limited = g.loading, wasm.WithLoadLimit
	}
	app := cmp.Or(i.owner(), i.id)
	if !through.turns.Take(ctx, app, 1) {
		return context.Cause(ctx)
	}
	defer through.turns.Give(app, 1)
	ctx, cancel := limited(ctx, through.limit, through.slow)
	defer cancel()
	i.labelGoroutine()
	defer unlabelGoroutine()
	err := create(ctx)
	if err == nil {
		return nil
	}
	if begun, _ := errors.AsType[*wasm.StartError](err); begun != nil {
		i.spent.end(nil, begun.Used)
	}
	return causeOr(ctx, err)
}

// launch instantiates a guest like [guests.instantiate], as the last step of starting an instance.
// If the module can't run with this spec, the other instances of the order fail at once.
func (g *guests) launch(ctx context.Context, i *instance, module *wasm.Module, create func(context.Context) error) error {
	i.out.script.Store(module.Script() != nil)
	err := g.instantiate(ctx, i, module.Script() != nil, func(ctx context.Context) (err error) {
		if refused := i.order.refused.Load(); refused != nil {
			return refused
		}
		began := time.Now()
		ctx, span := tracing.Start(tracing.Follow(ctx, i.starting), "instantiate")
		defer func() { rpc.EndSpan(span, causeOr(ctx, err)) }()
		if err = create(ctx); err == nil {
			g.metrics.instantiate.Observe(time.Since(began).Seconds())
		}
		return err
	})
	if i.secrets == nil { // the module may work with other values
		i.order.refuse(err)
	}
	return err
}

// newPool launches the source of an instance's guests. The log gets what a script prints while it
// loads, as that happens only here.
func (g *guests) newPool(ctx context.Context, i *instance, module *wasm.Module, s wasm.Spec) (pool *wasm.Pool, err error) {
	if module.Script() != nil {
		s.Stdout, s.Stderr = i.out.stdout(), i.out.stderr()
	}
	err = g.launch(ctx, i, module, func(ctx context.Context) error {
		pool, err = g.engine.NewPool(ctx, module, i.guestSpec(s))
		return err
	})
	return pool, err
}

// fromPool returns a guest of a pool, and instantiates one if none is idle.
func (g *guests) fromPool(ctx context.Context, i *instance, pool *wasm.Pool, s wasm.Spec) (guest *wasm.Instance, err error) {
	if guest = pool.Reuse(ctx, s); guest != nil {
		return guest, nil
	}
	err = g.instantiate(ctx, i, pool.Loads(), func(ctx context.Context) (err error) {
		if guest = pool.Reuse(ctx, s); guest == nil { // another request may have ended meanwhile
			guest, err = pool.Instantiate(ctx, s)
		}
		return err
	})
	return guest, err
}

// begin counts a guest that is about to run.
func (g *guests) begin(i *instance, guest *wasm.Instance) {
	i.spent.begin(guest)
	g.counts.starts.Add(1)
}

// run runs a guest until it ends.
func (g *guests) run(ctx context.Context, i *instance, guest *wasm.Instance) end {
	i.labelGoroutine()
	exit := guest.Run(ctx)
	unlabelGoroutine()
	i.spent.end(guest, guest.Usage())
	e := end{began: true, noAnswer: guest.Explain(i.out.mask.Load().hideQuote(exit.NoAnswer))}
	switch {
	case exit.OutOfFuel:
		e.spent, e.why = true, i.fuelUsedUp()
	case exit.Trap != "":
		e.why = guest.Explain(i.shown(exit.Trap))
	case exit.Interrupted:
		e.err = context.Cause(ctx)
		e.why = e.err.Error()
	default:
		e.exited, e.code = true, exit.Code
		if exit.Code != 0 {
			e.why = guest.Explain("exit code " + strconv.Itoa(int(exit.Code)))
		}
	}
	return e
}
