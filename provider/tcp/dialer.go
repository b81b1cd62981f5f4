package tcp

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/provider/egress"
)

// The limits of open connections. They leave descriptors and memory for the node, and for other
// instances and apps.
const maxOfInstance, maxOfApp = 512, 4096

// Config configures a [Dialer].
type Config struct {
	// Timeout limits a lookup, and the wait for a connection. The default is 5 s.
	Timeout time.Duration
	// IsNode reports whether a connection to this address would reach another node; nil for never.
	IsNode func(to netip.AddrPort) bool
}

// Dialer is the engine of providers of type tcp.
type Dialer struct {
	cfg    Config
	life   context.Context //nolint:containedctx // of all connections
	end    context.CancelFunc
	places *share.Pool

	mu   sync.Mutex     // guards open
	open map[string]int // connections by instance id
}

var _ capability.TCP = (*Dialer)(nil)

// New returns a dialer.
func New(cfg Config) *Dialer {
	cfg.Timeout = cmp.Or(cfg.Timeout, capability.DefaultTimeout)
	if cfg.IsNode == nil {
		cfg.IsNode = func(netip.AddrPort) bool { return false }
	}
	d := &Dialer{cfg: cfg, places: share.NewPool(share.WithSpare(maxOfApp)), open: map[string]int{}}
	d.life, d.end = context.WithCancel(context.Background())
	return d
}

// Lookup implements [capability.TCP].
func (d *Dialer) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, d.cfg.Timeout)
	defer cancel()
	addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, failure(err)
	}
	for n, a := range addrs {
		addrs[n] = a.Unmap().WithZone("")
	}
	return addrs, nil
}

// Dial implements [capability.TCP].
func (d *Dialer) Dial(ctx context.Context, c *capability.Caller, to capability.Server) (*net.TCPConn, error) {
	instanceID, app := c.InstanceID, c.Database()
	if err := d.admit(instanceID, app); err != nil {
		return nil, err
	}
	permission := "tcp:connect:" + net.JoinHostPort(to.Host, to.Port)
	rule := egress.Rule{Host: to.Host, Reach: to.Reach, IsNode: d.cfg.IsNode, ForPrivate: permission, ForNodes: permission}
	dialer := net.Dialer{Timeout: d.cfg.Timeout, Control: rule.Control}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(to.At, to.Port))
	if err != nil {
		d.release(instanceID, app)
		return nil, failure(err)
	}
	hangUp := func() { _ = conn.Close() } // it may be closed already
	forget := context.AfterFunc(d.life, hangUp)
	context.AfterFunc(ctx, func() {
		forget()
		d.release(instanceID, app)
		hangUp()
	})
	return conn.(*net.TCPConn), nil
}

// Close closes all connections.
func (d *Dialer) Close() { d.end() }

func (d *Dialer) admit(instanceID, app string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.open[instanceID] >= maxOfInstance:
		return capability.Errorf(capability.Exhausted, "the instance has %d connections, which is the limit: close some", maxOfInstance)
	case !d.places.TryTake(app, 1):
		return capability.Errorf(capability.Exhausted,
			"%s uses its whole share of this node's connections, which is at most %d: close some", app, d.places.Size)
	}
	d.open[instanceID]++
	return nil
}

func (d *Dialer) release(instanceID, app string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.places.Give(app, 1)
	if d.open[instanceID]--; d.open[instanceID] == 0 {
		delete(d.open, instanceID)
	}
}

// failure adds the status for the guest to an error of the network.
func failure(err error) error {
	if refused, ok := errors.AsType[*capability.Error](err); ok {
		return refused
	}
	name, _ := errors.AsType[*net.DNSError](err)
	late, _ := errors.AsType[net.Error](err)
	status := capability.Unavailable
	switch {
	case errors.Is(err, context.Canceled):
		status = capability.Interrupted
	case name != nil && name.IsNotFound:
		status = capability.NotFound
	case late != nil && late.Timeout():
		status = capability.Timeout
	}
	return capability.Errorf(status, "%w", err)
}
