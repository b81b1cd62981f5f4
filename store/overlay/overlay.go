package overlay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	"github.com/wasmatrix/wasmatrix/store/queue"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/spool"
)

const (
	// maxRefused limits the calls that are recorded, and maxWhat the bytes of each.
	maxRefused = 20
	maxWhat    = 200
	// alwaysRoom is how many bytes a trial may write to any disk.
	alwaysRoom = 16 << 20
	// spareRoom is what a trial leaves to production's temporary files.
	spareRoom = 2 * capability.MaxRows
)

// Config configures an [Overlay].
type Config struct {
	App string
	Dir string // for temporary files
	// Real finds the providers of keys and blobs, from which the overlay only reads.
	Real capability.Directory
	// Settings returns those of a call's provider, or the error that Real would return.
	Settings func(capability.Call) (capability.Settings, error)
	// Limits returns the limits of an owner's replicated databases, by the id of their provider.
	Limits    func(providerID, owner string) replica.Limits
	Databases *replica.Group // nil for an app that uses none
	// VolumeRoom answers [capability.AskVolumeRoom]; nil if the room is unknown.
	VolumeRoom func() (forRows, forBlobs int64)
	// Room returns an error unless the disk can take more bytes; nil if it always can.
	Room   func(bytes int64) error
	Memory *ram.Budget // nil for no limit
}

// Overlay implements [capability.Directory] and [capability.Enclosure]. Several sessions may use
// it, one after the other or at once.
type Overlay struct {
	cfg       Config
	databases *replica.Sandbox // may be nil
	spools    *spool.Store
	keys      keyChanges
	blobs     blobChanges
	memory    *ram.Account // for the keys, and the names of blobs
	written   atomic.Int64 // bytes for which room was asked
	refusals  atomic.Int64

	mu      sync.Mutex // guards the fields below; a leaf
	refused []string
	doubt   error
}

// Open returns an overlay with all that was acknowledged before the call. It returns an error if
// this node has no current copy of the databases.
func Open(ctx context.Context, cfg Config) (_ *Overlay, err error) {
	account := ram.TrialOf(cfg.App)
	o := &Overlay{cfg: cfg, memory: cfg.Memory.Open(ram.Use{App: account, For: ram.Work, Heap: true})}
	o.spools = &spool.Store{Dir: cfg.Dir, Room: o.room, Memory: cfg.Memory}
	if cfg.Databases == nil {
		return o, nil
	}
	o.databases, err = cfg.Databases.Sandbox(ctx, replica.SandboxConfig{
		App: cfg.App, Account: account, Memory: cfg.Memory, Dir: cfg.Dir, Room: o.room, Fault: o.fault,
	})
	if err != nil {
		return nil, fmt.Errorf("open the databases of %s for a trial: %w", cfg.App, err)
	}
	return o, nil
}

// Find implements [capability.Directory]. It never returns a real provider.
func (o *Overlay) Find(c capability.Call) (any, error) {
	settings, err := o.cfg.Settings(c)
	if err != nil {
		return nil, err
	}
	switch id := c.Grant.GetCapabilityId(); c.Grant.GetProviderType() {
	case capability.TypeSQL:
		return databases{o, c, settings.Backend.Dialect()}, nil
	case capability.TypeQueue:
		return queues{o, queue.Quota{ProviderID: id, Bytes: settings.QueueQuota}}, nil
	case capability.TypeKV:
		below, err := findReal[keyReader](o, c)
		return keys{o, id, below}, err
	case capability.TypeBlob:
		below, err := findReal[blobReader](o, c)
		return blobs{o, id, below}, err
	case capability.TypeMessaging:
		return messages{o}, nil
	case capability.TypeHTTP, capability.TypeTCP:
		return network{o}, nil
	default:
		return nil, o.Refuse("provider " + id)
	}
}

// findReal returns a real provider as an interface that can only read.
func findReal[Reader any](o *Overlay, c capability.Call) (Reader, error) {
	below, err := capability.Find[Reader](o.cfg.Real, c)
	if err != nil {
		return below, o.fault(err)
	}
	return below, nil
}

// Refuse records a call that would have left the trial, and returns its error.
func (o *Overlay) Refuse(what string) *capability.Error {
	if len(what) > maxWhat {
		what = what[:maxWhat] + "…"
	}
	what = strings.ToValidUTF8(what, "")
	o.refusals.Add(1)
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.refused) < maxRefused && !slices.Contains(o.refused, what) {
		o.refused = append(o.refused, what)
	}
	return capability.Errorf(capability.Unavailable, "the trial of a new version reaches nothing outside").
		Because(capability.ConnectionRefused)
}

// TakeRefused returns the first distinct calls that were refused since its last call, in order.
func (o *Overlay) TakeRefused() (refused []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	refused, o.refused = o.refused, nil
	return refused
}

// Refusals returns how many calls were refused so far.
func (o *Overlay) Refusals() int64 { return o.refusals.Load() }

// Doubt returns the first failure that was no fault of the guest, or nil. After one, a failed trial
// says nothing about the new version.
func (o *Overlay) Doubt() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.doubt
}

// ForgetDoubt lets the next guest begin without one. A fault that lasts causes another.
func (o *Overlay) ForgetDoubt() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.doubt = nil
}

// Close frees views, temporary files and memory. All sessions must be closed.
func (o *Overlay) Close() {
	if o.databases != nil {
		o.databases.Close()
	}
	o.keys.clear()
	o.blobs.close()
	o.memory.Close()
}

// ErrNoRoom is wrapped by a doubt that another trial would have, too.
var ErrNoRoom = errors.New("there is no room for the trial's changes")

var errFault = errors.New("the trial can't go on")

// fault records a doubt, and returns the error for the guest. That doesn't wrap the cause, which
// could pass for a conflict that is worth another try.
func (o *Overlay) fault(why error) error {
	if errors.Is(why, errFault) {
		return why
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.doubt == nil {
		o.doubt = why
	}
	return capability.Errorf(capability.Unavailable, "%w: %s", errFault, why.Error())
}

// readError returns the error for a read of a real provider. The session has checked the call, so
// the guest can only have caused NotFound, or the end of ctx.
func (o *Overlay) readError(ctx context.Context, err error) error {
	if err == nil || isNotFound(err) || ctx.Err() != nil {
		return err
	}
	return o.fault(err)
}

func isNotFound(err error) bool {
	return err != nil && capability.FromError(err).Status == capability.NotFound
}

// room returns an error unless temporary files may grow by so many bytes.
func (o *Overlay) room(bytes int64) error {
	if o.cfg.Room == nil || o.written.Add(bytes) <= alwaysRoom {
		return nil
	}
	if err := o.cfg.Room(bytes + spareRoom); err != nil {
		return o.fault(fmt.Errorf("%w on the disk: %w", ErrNoRoom, err))
	}
	return nil
}

// charge changes the overlay's memory. It doesn't wait, since that can end production's guests.
func (o *Overlay) charge(bytes int64) error {
	if bytes < 0 {
		o.memory.Give(-bytes)
	} else if !o.memory.Try(bytes) {
		return o.fault(o.memory.Refuse(bytes))
	}
	return nil
}
