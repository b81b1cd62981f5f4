package providers

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/leadership"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// providerRound is how often all nodes are sent the provider table and report errors of their
	// providers. Changes are sent immediately.
	providerRound = 10 * time.Second
	// providerAgain is the delay before nodes that did not answer are sent the table again.
	providerAgain = time.Second
)

// Keeper changes providers, and keeps the provider table of all nodes up to date.
type Keeper struct {
	term     *leadership.Term
	nodes    *view.Directory
	cluster  view.Cluster
	fsm      *raftfsm.FSM
	board    *view.Board
	log      *slog.Logger
	version  string
	registry *Registry

	moreProviders chan struct{} // has a token when all nodes should be sent the table immediately

	tabling sync.Mutex // guards tables; held while a provider table is built
	tables  uint64

	mu sync.Mutex // guards failures
	// Node id → provider id → the error that the node reported for the provider.
	failures map[string]map[string]string
}

// NewKeeper returns the keeper of a term. version is that of this node.
func NewKeeper(v *view.View, t *leadership.Term, registry *Registry, version string) *Keeper {
	return &Keeper{
		term: t, nodes: v.Directory, cluster: v.Cluster, fsm: v.FSM, board: v.Board, log: v.Log, version: version,
		registry: registry, moreProviders: make(chan struct{}, 1), failures: map[string]map[string]string{},
	}
}

// putProvider validates a provider, writes it into the metadata and sends it to the nodes. It
// returns after the reachable nodes have answered.
func (k *Keeper) putProvider(ctx context.Context, p *pb.Provider) (*pb.ProviderStatus, error) {
	_, err := capability.ReadSettings(p.GetProviderType(), p.GetConfig())
	if err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	if capability.PlacementOf(p) == capability.WithGuest && len(p.GetConstraints()) > 0 {
		return nil, rpc.Errorf(rpc.InvalidRequest,
			"connections begin on the guest's node, so type %s can't be combined with --on; run the guest with --constraint",
			p.GetProviderType())
	}
	p.NodeId = ""
	switch capability.PlacementOf(p) {
	case capability.OnVoters:
		if len(p.GetConstraints()) > 0 {
			return nil, rpc.Errorf(rpc.InvalidRequest,
				"backend raft: always runs on the voters, so it can't be combined with --on")
		}
	case capability.OnOneNode: // each node's memory would hold different data
		known, _ := k.fsm.Provider(p.GetProviderId())
		if p.NodeId, err = k.registry.oneNodeFor(p, known.GetNodeId()); err != nil {
			return nil, err
		}
	}
	p.Revision++
	p.Version = k.version
	ctx, cancel := k.term.WhileLeading(ctx)
	defer cancel()
	if err := k.cluster.Apply(ctx,
		&pb.Command{Op: &pb.Command_PutProvider{PutProvider: &pb.PutProvider{Provider: p}}}); err != nil {
		return nil, fmt.Errorf("write provider %q: %w", p.GetProviderId(), err)
	}
	k.sendTable(ctx, nil)
	k.triggerTable()
	return k.providerStatus(p), nil
}

func labelsText(labels map[string]string) string {
	var all []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		all = append(all, key+"="+labels[key])
	}
	return strings.Join(all, ",")
}

// providerStatus returns a provider as users see it.
func (k *Keeper) providerStatus(p *pb.Provider) *pb.ProviderStatus {
	shown := proto.CloneOf(p)
	settings, err := capability.ReadSettings(p.GetProviderType(), p.GetConfig())
	if shown.Config == nil {
		shown.Config = map[string]string{}
	}
	shown.Config[capability.ConfigBackend] = settings.Backend.String()
	status := &pb.ProviderStatus{Provider: shown, Failures: map[string]string{}, Calls: k.board.Provider(p.GetProviderId())}
	if p.GetState() == pb.ProviderState_PROVIDER_STATE_STOPPED {
		return status
	}
	if err != nil { // written by a newer version
		status.Failures[k.nodes.SelfName] = err.Error()
	}
	places := k.registry.PlacesOf(p)
	status.Nodes = view.NamesOf(places)
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, m := range places {
		if failure := k.failures[m.NodeID][p.GetProviderId()]; failure != "" {
			status.Failures[m.Name] = failure
		}
	}
	if len(places) == 0 || len(status.Failures) > 0 {
		shown.State = pb.ProviderState_PROVIDER_STATE_FAILING
	}
	return status
}

// Run creates the default providers and keeps the provider table of all nodes up to date,
// while this node leads.
func (k *Keeper) Run() {
	for !k.seedProviders() || !k.keepReplicas() {
		if !retry.Pause(k.term.Ctx, providerAgain) {
			return
		}
	}
	sent := map[string]*pb.SetProvidersRequest{} // by node id, the last table that it accepted
	for resent := time.Now(); ; {
		began, changed, members := time.Now(), k.fsm.Changed(), k.cluster.Changed()
		round := time.NewTimer(providerRound)
		seeded := k.seedProviders()
		if failed := k.sendTable(k.term.Ctx, sent); failed > 0 || !seeded {
			round.Reset(providerAgain)
		}
		select {
		case <-changed:
		case <-members:
		case <-k.moreProviders:
		case <-round.C:
			if time.Since(resent) >= providerRound { // a retry is only for the nodes that have failed
				clear(sent) // ask all nodes for errors again
				resent = time.Now()
			}
		case <-k.term.Ctx.Done():
			round.Stop()
			return
		}
		round.Stop()
		retry.Pause(k.term.Ctx, view.Burst-time.Since(began))
	}
}

// seedProviders creates the default providers that the cluster lacks, such as those of new types.
// It reports whether that is done.
func (k *Keeper) seedProviders() bool {
	for _, kind := range capability.Types() {
		if _, ok := k.fsm.Provider(kind); ok {
			continue
		}
		p := &pb.Provider{
			ProviderId: kind, ProviderType: kind, State: pb.ProviderState_PROVIDER_STATE_RUNNING,
			Version: k.version, Revision: 1,
			Config: map[string]string{capability.ConfigBackend: capability.DefaultBackend(kind)},
		}
		if err := k.cluster.Apply(k.term.Ctx,
			&pb.Command{Op: &pb.Command_PutProvider{PutProvider: &pb.PutProvider{Provider: p}}}); err != nil {
			k.log.Debug("could not write the default providers yet; retrying", "err", err)
			return false
		}
	}
	return k.fsm.Setting(raftfsm.SettingSeeded) != "" || view.PutSetting(k.term.Ctx, k.cluster, raftfsm.SettingSeeded, "1") == nil
}
