//go:build all

package soak

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// mostFailures is how many failed requests are printed.
const mostFailures = 100

// balancer sends requests to the nodes, like a load balancer that never repeats one.
type balancer struct {
	t                  *testing.T
	targets            []*target
	requests, failures atomic.Int64
	restarting         atomic.Bool

	mu        sync.Mutex // guards latencies
	latencies map[string][]time.Duration
}

type target struct {
	node   *rig.Node
	client *http.Client
	inUse  sync.RWMutex // requests hold it for reading
}

func newBalancer(t *testing.T, nodes []*rig.Node) *balancer {
	t.Helper()
	b := &balancer{t: t, latencies: map[string][]time.Duration{}}
	for _, n := range nodes {
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return n.Dial(ctx, n.Ingress()) }
		transport := &http.Transport{DialContext: dial, IdleConnTimeout: 2 * time.Second}
		b.targets = append(b.targets, &target{node: n, client: &http.Client{Transport: transport, Timeout: 2 * time.Minute}})
	}
	return b
}

func anyNode() int { return rand.N(3) }

// through makes a request through a node, or through the next one that is in service.
func (b *balancer) through(via int, request func(*http.Client) error) error {
	for !b.targets[via].inUse.TryRLock() {
		via = (via + 1) % len(b.targets)
	}
	to, began := b.targets[via], time.Now()
	defer to.inUse.RUnlock()
	b.requests.Add(1)
	if err := request(to.client); err != nil {
		return fmt.Errorf("through %s at %s, after %s: %w", to.node.Name, began.Format("15:04:05.000"),
			time.Since(began).Round(time.Millisecond), err)
	}
	return nil
}

// call passes the body of an answer to read. It returns an error unless the status is 200.
func (b *balancer) call(via int, method, url string, body io.Reader, read func(io.Reader) error) error {
	req, err := http.NewRequestWithContext(b.t.Context(), method, url, body)
	if err != nil {
		return err
	}
	return b.through(via, func(client *http.Client) error {
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return refusal(resp)
		}
		return read(resp.Body)
	})
}

func refusal(resp *http.Response) error {
	said, _ := io.ReadAll(resp.Body) // the status is error enough
	return fmt.Errorf("status %d: %.400s", resp.StatusCode, said)
}

// without waits for the requests through a node, and sends it no others while do runs.
func (b *balancer) without(n *rig.Node, do func()) {
	for _, to := range b.targets {
		if to.node == n {
			to.inUse.Lock()
			defer to.inUse.Unlock()
			to.client.CloseIdleConnections()
		}
	}
	do()
}

// check fails the test if there is an error, and lets it continue.
func (b *balancer) check(what string, err error) {
	if err != nil && b.failures.Add(1) <= mostFailures {
		b.t.Errorf("%s: %v", what, err)
	}
}

func (b *balancer) addLatency(app string, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.latencies[app] = append(b.latencies[app], took)
}

// takeLatencies returns the latencies of each app since the last call.
func (b *balancer) takeLatencies() map[string][]time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.latencies
	b.latencies = map[string][]time.Duration{}
	return taken
}
