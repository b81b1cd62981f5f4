package view

import (
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// sumLasts is how long the planned memory of a node is reused while its records stay the same.
const sumLasts = time.Second

// memorySums caches the planned memory of nodes, so that a start need not visit all instances.
type memorySums struct {
	mu     sync.Mutex // guards the fields below
	since  time.Time
	byNode map[*fact.MemorySum]memorySum
}

type memorySum struct{ changes, bytes uint64 }

// Gauge estimates memory from records and from the latest reports.
func (u *Usages) Gauge(get func(id string) *pb.Instance) fact.Gauge {
	return fact.Gauge{Get: get, Measured: func(id string) uint64 {
		u.mu.Lock()
		defer u.mu.Unlock()
		return u.newest[id].peak
	}}
}

// Planned returns the memory of a node's instances.
func (u *Usages) Planned(now ledger.Now, n *pb.Node) uint64 {
	of := now.Memory(n.GetNodeId())
	if of == nil {
		return now.Usage(n.GetNodeId()).Memory
	}
	cache := &u.sums
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if time.Since(cache.since) > sumLasts {
		cache.since, cache.byNode = time.Now(), map[*fact.MemorySum]memorySum{}
	}
	if cache.byNode[of].changes != of.Changes {
		cache.byNode[of] = memorySum{of.Changes, of.Planned(u.Gauge(now.Get))}
	}
	return cache.byNode[of].bytes
}
