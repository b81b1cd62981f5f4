package messaging

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// ConnConfig configures a connection. Exactly one of Dial and Backend is set.
type ConnConfig struct {
	// Dial connects to one of the cluster's servers. The connection is made at the first call that
	// needs it.
	Dial    func() (net.Conn, error)
	Backend capability.Backend // an existing NATS cluster

	// The connection belongs to the node itself, which may publish below
	// [capability.ClusterSubject]. Dial must return a connection to a server of this process.
	OfNode bool

	Name string // of the connection, for monitoring NATS
	// The timeout for confirming a subscription or a health check, if the caller sets none. Default
	// 5s.
	Timeout time.Duration
	Log     *slog.Logger // nil for none
}

const (
	dialTimeout = 2 * time.Second
	// The pause after all servers were tried. It doubles from the first to the last value. Half of
	// it is random, so that the clients of a lost server don't return at the same time.
	firstRedial = 50 * time.Millisecond
	lastRedial  = 2 * time.Second
	// Two missed pings end a connection. The default of NATS is two minutes between pings, which
	// would be too slow.
	pingInterval = 5 * time.Second
	// Limits of undelivered messages of one subscription in this process. Later ones are dropped.
	// They are higher than those of an instance's inbox (1,024 messages, 8 MiB). Delivery never
	// blocks, so messages are only dropped here if the process gets too little CPU.
	pendingMessages = 8192
	pendingBytes    = 32 << 20
)

// Conn is a connection to NATS, shared by guests of a node that use a provider: see [Conn.For]. It
// reconnects forever. While disconnected, it buffers nothing and calls fail with Unavailable.
type Conn struct {
	cfg    ConnConfig
	begin  func()        // starts to connect, once
	begun  atomic.Bool   // whether begin was called
	first  func()        // closes tried, once
	tried  chan struct{} // closed when the first attempt has succeeded or failed
	asking atomic.Int64  // requests that wait for their replies

	mu sync.Mutex // guards all below; never lock a subscription while holding it, since deliveries may call Conn

	nats   *nats.Conn              // nil during the first attempt
	up     context.Context         // ends when the connection breaks
	down   context.CancelCauseFunc // ends up
	why    string                  // the last error, while disconnected
	subs   map[*subscription]struct{}
	apps   map[string]appConn
	lost   uint64 // messages dropped by closed subscriptions
	closed bool
}

var _ capability.Messaging = (*Conn)(nil)

var errLost = errors.New("the connection was lost")

// redialAfter returns the pause before the nth attempt to reconnect.
func redialAfter(n int) time.Duration {
	return retry.Backoff{First: firstRedial, Most: lastRedial, Jitter: 1.0 / 3}.Delay(n-1) * 3 / 4
}

// Open returns a connection. With a backend, it returns after the first attempt to connect or when
// ctx ends. An unreachable server is not an error: Conn keeps retrying until Close.
func Open(ctx context.Context, cfg ConnConfig) (*Conn, error) {
	cfg.Timeout = cmp.Or(cfg.Timeout, 5*time.Second)
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	c := newConn(cfg)
	if cfg.Dial == nil {
		c.dialed(ctx)
	}
	return c, nil
}

func newConn(cfg ConnConfig) *Conn {
	c := &Conn{cfg: cfg, tried: make(chan struct{}), why: "not connected yet", subs: map[*subscription]struct{}{}}
	c.first = sync.OnceFunc(func() { close(c.tried) })
	c.begin = sync.OnceFunc(func() { c.begun.Store(true); go c.connect() })
	c.up, c.down = context.WithCancelCause(context.Background())
	c.down(errLost)
	c.apps = map[string]appConn{}
	return c
}

// dialed starts to connect unless that has been done, and waits for the end of the first attempt.
func (c *Conn) dialed(ctx context.Context) {
	c.begin()
	select {
	case <-c.tried:
	case <-ctx.Done():
	}
}

// Used reports whether the connection was needed yet.
func (c *Conn) Used() bool { return c.begun.Load() }

// dialFunc implements [nats.InProcessConnProvider].
type dialFunc func() (net.Conn, error)

// InProcessConn returns a new connection to a server.
func (f dialFunc) InProcessConn() (net.Conn, error) { return f() }

// connect tries each server once before it returns.
func (c *Conn) connect() {
	cfg := c.cfg
	options := []nats.Option{
		nats.Name(cfg.Name),
		nats.RetryOnFailedConnect(true),
		nats.MaxReconnects(-1),
		nats.IgnoreAuthErrorAbort(), // recover once the password is fixed on the server
		nats.CustomReconnectDelay(redialAfter),
		nats.ReconnectBufSize(-1), // don't buffer while disconnected
		nats.Timeout(dialTimeout),
		nats.PingInterval(pingInterval),
		nats.MaxPingsOutstanding(2),
		nats.NoCallbacksAfterClientClose(),
		nats.ConnectHandler(c.connected),
		nats.ReconnectHandler(c.connected),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) { c.disconnected(err) }),
		nats.ReconnectErrHandler(func(_ *nats.Conn, err error) { c.disconnected(err) }),
		nats.ErrorHandler(c.complain),
	}
	servers := "nats://wasmatrix"
	switch {
	case cfg.Dial != nil:
		options = append(options, nats.InProcessServer(dialFunc(cfg.Dial)), nats.IgnoreDiscoveredServers())
		if cfg.OfNode {
			options = append(options, nats.Name(nodeConn))
		}
	default:
		b := cfg.Backend
		if b.Password != "" {
			options = append(options, nats.UserInfo(b.User, b.Password))
		} else if b.User != "" {
			options = append(options, nats.Token(b.User))
		}
		servers = b.Scheme + "://" + strings.Join(b.Hosts, ","+b.Scheme+"://")
	}

	nc, err := nats.Connect(servers, options...)
	c.opened(nc, err)
}

// opened stores the result of the first attempt.
func (c *Conn) opened(nc *nats.Conn, err error) {
	if err != nil { // invalid options; failed attempts to connect are retried
		c.disconnected(err)
		c.first()
		return
	}
	c.mu.Lock()
	closed := c.closed
	c.nats = nc
	c.mu.Unlock()
	if closed {
		nc.Close()
	}
	if !nc.IsConnected() { // otherwise connected will be called
		c.first()
	}
}

func (c *Conn) connected(nc *nats.Conn) {
	defer c.first()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.up.Err() == nil || c.closed {
		return
	}
	c.nats = nc // opened may not have been called yet
	c.up, c.down = context.WithCancelCause(context.Background())
	c.cfg.Log.Info("messaging connected", "addr", nc.ConnectedAddr())
}

func (c *Conn) disconnected(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.why = err.Error()
	}
	if c.up.Err() == nil && !c.closed {
		c.cfg.Log.Warn("messaging disconnected", "err", c.why)
	}
	c.down(errLost)
}

// complain logs asynchronous errors.
func (c *Conn) complain(_ *nats.Conn, sub *nats.Subscription, err error) {
	subject := ""
	if sub != nil {
		subject = sub.Subject
	}
	c.cfg.Log.Warn("messaging", "subject", subject, "err", err)
}

// live returns the connection, and a context that ends when it breaks.
func (c *Conn) live(ctx context.Context) (*nats.Conn, context.Context, error) {
	c.dialed(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return nil, nil, capability.Errorf(capability.Unavailable, "the messaging provider was stopped")
	case c.nats == nil || c.up.Err() != nil:
		return nil, nil, capability.Errorf(capability.Unavailable, "messaging is disconnected: %s", c.why)
	}
	return c.nats, c.up, nil
}

// Check returns an error unless the server answers. It also closes the idle connections of apps.
func (c *Conn) Check(ctx context.Context) error {
	c.closeIdleApps(time.Now().Add(-appIdle))
	nc, up, err := c.live(ctx)
	if err != nil {
		return err
	}
	return c.roundTrip(ctx, up, nc)
}

// roundTrip returns when the server has processed everything sent before.
func (c *Conn) roundTrip(ctx, up context.Context, nc *nats.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	ctx, done := joined(ctx, up)
	defer done()
	return failed(ctx, nc.FlushWithContext(ctx))
}

// joined returns a context that ends with ctx or up.
func joined(ctx, up context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(up, func() { cancel(errLost) })
	return ctx, func() { stop(); cancel(nil) }
}

// failed converts an error of NATS to a [capability.Error].
func failed(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	switch {
	case errors.Is(context.Cause(ctx), errLost):
		return capability.Errorf(capability.Unavailable, "messaging: %w during the call", errLost)
	case errors.Is(err, nats.ErrTimeout):
		return capability.Errorf(capability.Timeout, "messaging: %w", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return capability.FromError(err)
	case errors.Is(err, nats.ErrMaxPayload):
		return capability.Errorf(capability.Exhausted, "messaging: %w", err)
	case errors.Is(err, nats.ErrBadSubject):
		return capability.Errorf(capability.InvalidRequest, "messaging: %w", err)
	}
	return capability.Errorf(capability.Unavailable, "messaging: %w", err)
}

// Publish sends a message. It doesn't wait for the server, since delivery is at most once.
func (c *Conn) Publish(ctx context.Context, subject string, data []byte) error {
	nc, _, err := c.live(ctx)
	if err != nil {
		return err
	}
	return failed(ctx, nc.Publish(subject, data))
}

// Reply answers a message.
func (c *Conn) Reply(ctx context.Context, to string, data []byte) error {
	return c.Publish(ctx, to, data)
}

// Request sends a message and waits for one reply. If the connection breaks, it returns
// Unavailable, although subscribers may have received the message.
func (c *Conn) Request(ctx context.Context, subject string, data []byte) (capability.Message, error) {
	c.asking.Add(1)
	defer c.asking.Add(-1)
	nc, up, err := c.live(ctx)
	if err != nil {
		return capability.Message{}, err
	}
	ctx, done := joined(ctx, up)
	defer done()
	m, err := nc.RequestWithContext(ctx, subject, data)
	switch {
	case errors.Is(err, nats.ErrNoResponders):
		return capability.Message{}, capability.Errorf(capability.Unavailable, "subject %q has no subscribers", subject)
	case err != nil:
		return capability.Message{}, failed(ctx, err)
	case len(m.Data) > capability.MaxMessage: // possible with other NATS clusters
		return capability.Message{}, capability.Errorf(
			capability.Exhausted, "the reply has %d bytes; the limit is %d", len(m.Data), capability.MaxMessage,
		)
	}
	return capability.Message{Subject: m.Subject, Data: m.Data}, nil
}

// Subscribe subscribes to a subject. When it returns, messages published on the same server are
// delivered. Other servers of the cluster follow a moment later.
func (c *Conn) Subscribe(
	ctx context.Context, subject, queue string, deliver func(capability.Message),
) (capability.Subscription, error) {
	nc, up, err := c.live(ctx)
	if err != nil {
		return nil, err
	}
	before := refusal(nc)
	sub := &subscription{conn: c, wild: capability.BeginsWild(subject), deliver: deliver}
	if queue == "" {
		sub.nats, err = nc.Subscribe(subject, sub.take)
	} else {
		sub.nats, err = nc.QueueSubscribe(subject, queueName(queue), sub.take)
	}
	if err == nil {
		err = sub.nats.SetPendingLimits(pendingMessages, pendingBytes)
	}
	if err != nil {
		return nil, failed(ctx, err)
	}
	if !c.keep(sub) {
		_ = sub.nats.Unsubscribe() // Conn is closed
		return nil, capability.Errorf(capability.Unavailable, "the messaging provider was stopped")
	}
	err = c.roundTrip(ctx, up, nc)
	now := refusal(nc)
	if err == nil && now != nil && !errors.Is(now, before) && strings.Contains(now.Error(), strconv.Quote(subject)) {
		err = capability.Errorf(capability.Unavailable, "messaging: the provider's user lacks a permission of NATS: %w", now)
	}
	if err != nil {
		_ = sub.Close() // return the first error
		return nil, err
	}
	return sub, nil
}

// refusal returns the last error of a connection if the server refused a subject, else nil. NATS
// accepts each subscription, and reports later that it ignores it.
func refusal(nc *nats.Conn) error {
	if err := nc.LastError(); errors.Is(err, nats.ErrPermissionViolation) {
		return err
	}
	return nil
}

// queueName returns a unique queue name that is valid in NATS.
func queueName(name string) string { return url.QueryEscape(name) }

func (c *Conn) keep(sub *subscription) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.subs[sub] = struct{}{}
	return true
}

// Dropped returns how many messages were dropped because this process was too slow or they were too
// large.
func (c *Conn) Dropped() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.lost
	for sub := range c.subs {
		n += sub.dropped()
	}
	return n
}

// Close closes the connection and all subscriptions. No message is delivered after it has returned.
func (c *Conn) Close() {
	c.mu.Lock()
	c.closed = true
	c.down(errLost)
	subs, nc, apps := c.subs, c.nats, c.apps
	c.subs, c.apps = nil, nil
	c.mu.Unlock()
	c.first()
	for _, own := range apps {
		own.Close()
	}
	for sub := range subs {
		sub.stop()
	}
	if nc != nil {
		nc.Close()
	}
}
