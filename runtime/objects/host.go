package objects

import (
	"container/list"
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/clock"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/internal/share"
)

// Cluster is what a host needs from the rest of its node.
type Cluster interface {
	// Lead and OpenObject are those of the replicated databases.
	Lead(ctx context.Context, began func(), alarm func(database string, due int64))
	OpenObject(ctx context.Context, database string) (Storage, error)
	// Leader returns the node that runs objects, or "" if this node doesn't know it.
	Leader() (nodeID string, self bool)
	// Voters returns the nodes that may run them.
	Voters() (nodeIDs []string)
	Alive(nodeID string) bool
	// Call and CallNode are those of the ingress.
	Call(c fact.Call, r *http.Request) (*http.Response, error)
	CallNode(nodeID, receiver string, c fact.Call, r *http.Request) (_ *http.Response, unsent bool, _ error)
}

// Storage is the database of an object. The type Object of package replica describes the methods.
type Storage interface {
	Name(ctx context.Context, given *string) (*string, error)
	Run(ctx context.Context, s capability.Statement, own bool) (capability.Result, error)
	Hold(held bool)
	Busy() bool
	Writing() bool
	Commit(ctx context.Context) error
	Gate(withHeld bool) func(context.Context) error
	Err() error
	Outdated() bool
	DeleteIfEmpty(ctx context.Context) error
	Close(why error)
}

// Program is the script of an instance, with its settings.
type Program struct {
	// Classes are those that it exports, by their [fact.Class.Prefix].
	Classes map[string]fact.Class
	// Version is the same for programs whose guests behave alike.
	Version string
	// Run runs a guest until it hibernates, fails, or ctx ends.
	Run func(ctx context.Context, g *Guest) error
	// Remark writes to the instance's log.
	Remark func(format string, args ...any)
	// AlarmFailed is told the class and id of an object whose alarm has used up its retries. It may
	// be nil.
	AlarmFailed func(object string)
	// Memory is charged with the messages of App. It may be nil.
	Memory *ram.Budget
	App    string

	// The lock of the host guards these fields.
	guests             map[*Guest]struct{}
	offered, withdrawn bool
	running            sync.WaitGroup
}

// Host runs the objects of a node, and sends the calls of its guests.
type Host struct {
	nodeID  string
	cluster Cluster
	crowded func() bool
	finder  finder
	places  share.Pools // for calls over the network, by receiver
	alarms  alarms

	mu       sync.Mutex // guards the fields below, and most of objects, guests and programs
	leading  bool
	programs map[string][]*Program // by the prefix of a class; the last one runs it
	objects  map[string]*object    // those with a guest or with sockets, by their databases
	idle     list.List             // of the guests that could hibernate, the longest idle first
	last     int                   // the number of a call or a socket
}

// NewHost returns a host. crowded reports whether memory is short, so that idle objects should
// hibernate early.
func NewHost(nodeID string, c Cluster, forAlarms *clock.Clock, crowded func() bool) *Host {
	h := &Host{nodeID: nodeID, cluster: c, crowded: crowded, programs: map[string][]*Program{}, objects: map[string]*object{}}
	h.finder = finder{cluster: c, watched: map[string]context.Context{}}
	h.finder.life, h.finder.end = context.WithCancel(context.Background())
	h.alarms.ring, h.alarms.clock, h.places.Limits = h.ring, forAlarms, share.WithSpare(mostRemote)
	return h
}

// Run runs objects and their alarms whenever this node leads the databases, until ctx ends.
func (h *Host) Run(ctx context.Context) error {
	defer h.finder.end()
	for ctx.Err() == nil {
		h.cluster.Lead(ctx, func() { h.lead(true) }, h.alarms.set)
		h.lead(false)
		h.alarms.clear()
	}
	return nil
}

func (h *Host) lead(leading bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.leading = leading; !leading {
		for _, o := range h.objects {
			o.resetLocked(errMoved)
		}
	}
}

// Offer lets a program run its classes, in place of other versions. Only its first offer counts.
func (h *Host) Offer(p *Program) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p.offered || p.withdrawn {
		return
	}
	p.offered = true
	for prefix := range p.Classes {
		all := h.programs[prefix]
		at := len(all)
		if at > 0 && all[at-1].Version == p.Version {
			at--
		} else {
			h.retireClassLocked(prefix)
		}
		h.programs[prefix] = slices.Insert(all, at, p)
		h.alarms.resume(prefix)
	}
}

// Withdraw ends the guests of a program, and waits for them. Their calls get a moment to finish.
func (h *Host) Withdraw(p *Program) {
	defer p.running.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	p.withdrawn = true
	for prefix := range p.Classes {
		if h.programLocked(prefix) == p {
			h.retireClassLocked(prefix)
		}
		h.programs[prefix] = slices.DeleteFunc(h.programs[prefix], func(other *Program) bool { return other == p })
		if len(h.programs[prefix]) == 0 {
			delete(h.programs, prefix)
		}
	}
	for g := range p.guests {
		g.retireLocked(errNewCode)
	}
}

// programLocked returns the program that runs a class, or nil.
func (h *Host) programLocked(prefix string) *Program {
	if all := h.programs[prefix]; len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

func (h *Host) retireClassLocked(prefix string) {
	for database, o := range h.objects {
		switch {
		case fact.ClassPrefix(database) != prefix:
		case o.guest != nil:
			o.guest.retireLocked(errNewCode)
		default:
			o.resetLocked(errNewCode)
		}
	}
}

var (
	errNotLeading = Errorf(elsewhere, "the databases have no leader: see `wasmatrix status`")
	errNoProgram  = Errorf(elsewhere, "no instance that exports its class runs on the leader of the databases: "+
		"see `wasmatrix ps`, and check that this node has room for one")
)

// Deliver lets an object of this node answer a call. It takes the stream of a call that it has
// delivered.
func (h *Host) Deliver(ctx context.Context, c *Call) (Message, error) {
	e := newCallEvent(c)
	if err := h.post(c.Database, c.Name, e); err != nil {
		return Message{}, err
	}
	c.Delivered()
	return e.await(ctx)
}

// Enter is like Deliver, for an entrypoint of a program.
func (h *Host) Enter(ctx context.Context, p *Program, c *Call) (Message, error) {
	e := newCallEvent(c)
	h.mu.Lock()
	err := (&object{host: h}).postLocked(p, e)
	h.mu.Unlock()
	if err != nil {
		return Message{}, err
	}
	c.Delivered()
	return e.await(ctx)
}

// post gives an event to the object with a database.
func (h *Host) post(database string, name *string, e *Event) error {
	_, leads := h.cluster.Leader()
	h.mu.Lock()
	defer h.mu.Unlock()
	if !leads || !h.leading {
		return errNotLeading
	}
	o := h.objects[database]
	if o == nil {
		o = &object{host: h, database: database}
	}
	if name != nil {
		o.name = name
	}
	err := o.postLocked(o.programLocked(), e)
	if err == nil {
		h.objects[database] = o
	}
	return err
}

// mostIdle is how many guests may wait for their next event.
const mostIdle = 1024

// makeRoom lets idle guests hibernate before another one begins.
func (h *Host) makeRoom() {
	crowded := h.crowded()
	h.mu.Lock()
	defer h.mu.Unlock()
	for range 2 {
		if first := h.idle.Front(); first != nil && (crowded || h.idle.Len() >= mostIdle) {
			first.Value.(*Guest).dismissLocked() //nolint:forcetypeassert // the list has nothing else
		}
	}
}
