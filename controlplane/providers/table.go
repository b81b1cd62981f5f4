package providers

import (
	"cmp"
	"context"
	"hash/maphash"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// mostPlaces is how many nodes that run a provider are named to a node that doesn't. If all were
// named to all, each node that joins would change the table of all others.
const mostPlaces = 5

var placesSeed = maphash.MakeSeed()

// triggerTable triggers an update of the provider table on all nodes.
func (k *Keeper) triggerTable() { wake.Up(k.moreProviders) }

// table is the provider table at one moment.
type table struct {
	providers []*pb.Provider
	replicas  *pb.ReplicaGroup
	databases *pb.ReplicaGroup
	places    map[string]places // by provider id
	version   uint64            // grows, so that nodes can ignore a table that arrives late
}

func (k *Keeper) table() table {
	k.tabling.Lock()
	defer k.tabling.Unlock()
	k.tables++
	t := table{
		providers: k.fsm.Providers(), replicas: k.registry.replicas(), databases: k.registry.Group(raftfsm.SettingDatabases),
		places: map[string]places{}, version: k.tables,
	}
	for _, p := range t.providers {
		t.places[p.GetProviderId()] = placesAt(k.registry.PlacesOf(p))
	}
	return t
}

// of returns the part of the table that a node needs.
func (t table) of(nodeID string) *pb.SetProvidersRequest {
	part := &pb.SetProvidersRequest{
		Providers: t.providers, Places: map[string]*pb.ProviderPlaces{}, Replicas: t.replicas, Databases: t.databases,
	}
	for _, p := range t.providers {
		places := t.places[p.GetProviderId()]
		nodes := places.nodes
		if !Replicates(p) { // otherwise there are few places, and only one of them leads
			nodes = places.of(nodeID)
		}
		part.Places[p.GetProviderId()] = &pb.ProviderPlaces{Nodes: nodes}
	}
	return part
}

// places are the nodes that run a provider, ordered by the hash of their ids.
type places struct {
	nodes  []*pb.ProviderPlace
	hashes []uint64
}

func placesAt(members []cluster.Member) places {
	hash := func(m cluster.Member) uint64 { return maphash.String(placesSeed, m.NodeID) }
	slices.SortFunc(members, func(a, b cluster.Member) int { return cmp.Compare(hash(a), hash(b)) })
	var p places
	for _, m := range members {
		p.nodes = append(p.nodes, &pb.ProviderPlace{NodeId: m.NodeID, RpcAddr: m.RPCAddr})
		p.hashes = append(p.hashes, hash(m))
	}
	return p
}

// of returns where a node uses the provider: on itself if possible, otherwise on up to mostPlaces
// others, whose hashes follow its own. So the nodes use different ones, and mostly keep them when
// others join.
func (p places) of(nodeID string) []*pb.ProviderPlace {
	next, _ := slices.BinarySearch(p.hashes, maphash.String(placesSeed, nodeID))
	if next < len(p.nodes) && p.nodes[next].GetNodeId() == nodeID {
		return p.nodes[next : next+1]
	}
	var some []*pb.ProviderPlace
	for n := range min(mostPlaces, len(p.nodes)) {
		some = append(some, p.nodes[(next+n)%len(p.nodes)])
	}
	return some
}

// sendTable sends all reachable nodes their parts of the provider table, except those that have the
// same part already. It returns how many did not answer.
func (k *Keeper) sendTable(ctx context.Context, sent map[string]*pb.SetProvidersRequest) (failed int) {
	table := k.table()
	var (
		g  errgroup.Group
		mu sync.Mutex // guards sent and failed
	)
	g.SetLimit(view.SendAtOnce)
	for _, m := range k.cluster.Members() {
		n, registered := k.fsm.Node(m.NodeID)
		if !view.Reachable(m) || !registered || len(n.GetCapabilities()) == 0 {
			// not reachable, or its version has no providers
			continue
		}
		part := table.of(m.NodeID)
		mu.Lock()
		current := sent != nil && proto.Equal(sent[m.NodeID], part)
		mu.Unlock()
		if current {
			continue
		}
		g.Go(func() error {
			err := k.sendTableTo(ctx, m, part, table.version)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				k.log.DebugContext(ctx, "could not send the provider table to a node; retrying", "peer", m.Name, "err", err)
				delete(sent, m.NodeID) // it may have either table
				failed++
			} else if sent != nil {
				sent[m.NodeID] = part
			}
			return nil
		})
	}
	_ = g.Wait() // errors are counted
	return failed
}

func (k *Keeper) sendTableTo(ctx context.Context, m cluster.Member, table *pb.SetProvidersRequest,
	version uint64) error {
	agent := k.nodes.Agent(m)
	ctx, cancel := context.WithTimeout(ctx, view.SendTimeout)
	defer cancel()
	resp, err := agent.SetProviders(ctx, &pb.SetProvidersRequest{
		Fence: k.term.FenceFor(m.NodeID), Providers: table.GetProviders(), Places: table.GetPlaces(),
		Replicas: table.GetReplicas(), Databases: table.GetDatabases(), Version: version,
	})
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil {
		return err
	}
	k.failures[m.NodeID] = resp.GetFailures()
	return nil
}
