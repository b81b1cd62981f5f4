package autotls

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// sendEvery is how often each node is called although nothing has changed: it may have restarted.
	sendEvery = 2 * time.Second
	// sendTimeout limits one call, and awaitTimeout how long a challenge waits for slow nodes.
	sendTimeout  = 10 * time.Second
	awaitTimeout = 5 * time.Second
)

// news is what all nodes should know. It is immutable once it is published.
type news struct {
	list       *pb.HostCertificates
	version    uint64 // of the list; random, so that it differs between issuers
	pairs      map[string][]byte
	challenges []*pb.Challenge
	number     uint64 // grows with each change
}

// courier sends the news to all nodes. Each has its own goroutine, so that a slow one delays no
// other.
type courier struct {
	cfg Config

	mu        sync.Mutex // guards the fields below
	news      news
	changed   chan struct{}   // closed and replaced when the news change
	delivered map[Node]uint64 // the number of the news that each node has
}

func newCourier(cfg Config) *courier {
	return &courier{cfg: cfg, changed: make(chan struct{}), delivered: map[Node]uint64{}}
}

// publish replaces the news.
func (c *courier) publish(n news) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n.version, n.number = c.news.version, c.news.number+1
	if !proto.Equal(n.list, c.news.list) {
		n.version = rand.Uint64() | 1 //nolint:gosec // not a secret
	} else if slices.EqualFunc(n.challenges, c.news.challenges, func(a, b *pb.Challenge) bool { return proto.Equal(a, b) }) {
		return
	}
	c.news = n
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *courier) current() (news, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.news, c.changed
}

// await waits until all nodes have the current news, but not for long: a node that doesn't answer
// is probably not the one that the authority will ask. It returns the name of such a node, or "".
func (c *courier) await(ctx context.Context) (missed string) {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	wanted, _ := c.current()
	behind := func(n Node) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.delivered[n] < wanted.number
	}
	for {
		nodes := c.cfg.Nodes()
		at := slices.IndexFunc(nodes, behind)
		if at < 0 {
			return ""
		}
		if !retry.Pause(ctx, 50*time.Millisecond) {
			return nodes[at].Name
		}
	}
}

// run serves the nodes that come and go, until ctx ends.
func (c *courier) run(ctx context.Context) {
	var serving sync.WaitGroup
	defer serving.Wait()
	stops := map[Node]context.CancelFunc{}
	for ctx.Err() == nil {
		nodes := c.cfg.Nodes()
		for n, stop := range stops {
			if !slices.Contains(nodes, n) {
				stop()
				delete(stops, n)
			}
		}
		for _, n := range nodes {
			if stops[n] == nil {
				one, stop := context.WithCancel(ctx)
				stops[n] = stop
				serving.Go(func() { c.serve(one, n) })
			}
		}
		retry.Pause(ctx, sendEvery/2) // the loop notices the end of ctx
	}
}

// serve keeps one node up to date.
func (c *courier) serve(ctx context.Context, to Node) {
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.delivered, to)
	}()
	has := &pb.SetCertificatesResponse{}
	for ctx.Err() == nil {
		n, changed := c.current()
		if n.list != nil {
			now, err := c.send(ctx, to, n, has)
			if err != nil {
				c.cfg.Log.DebugContext(ctx, "could not send the certificates to a node; retrying", "peer", to.Name, "err", err)
			} else if progress := !proto.Equal(now, has); progress {
				has = now
				continue
			}
		}
		select {
		case <-changed:
		case <-time.After(sendEvery):
		case <-ctx.Done():
		}
	}
}

// send gives a node the challenges, and what it lacked at the last call.
func (c *courier) send(
	ctx context.Context, to Node, n news, has *pb.SetCertificatesResponse,
) (*pb.SetCertificatesResponse, error) {
	req := &pb.SetCertificatesRequest{
		IssuerId: c.cfg.Self.ID, IssuerAddr: c.cfg.Self.Addr, Challenges: n.challenges, Version: n.version, Pairs: map[string][]byte{},
	}
	if has.GetVersion() != n.version {
		req.List = n.list
	}
	for _, host := range has.GetMissing() {
		if text := n.pairs[host]; text != nil {
			req.Pairs[host] = text
		}
	}
	conn := c.cfg.Dial(to.ID, to.Addr)
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	resp, err := pb.NewCertificateServiceClient(conn).SetCertificates(ctx, req)
	if err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.delivered[to] = n.number
	}
	return resp, err
}
