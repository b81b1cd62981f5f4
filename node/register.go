package node

import (
	"cmp"
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/nodes"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

const (
	// Limit for one attempt to register. A warning is logged after it has failed for that long.
	registerTimeout = 5 * time.Second
	// Delay between attempts; it grows from the first to the second value, with jitter.
	registerSoon = 100 * time.Millisecond
	registerLate = 10 * time.Second
	// How often a registered node repeats its registration, on average. Normally that writes
	// nothing. It repairs a cluster whose metadata was restored from an older state.
	registerAgain = 30 * time.Second
)

// register keeps the node registered with the leader. If the leader rejects it, for example because
// its name is taken, the node stops.
func (n *node) register(ctx context.Context) error {
	registered, plan := false, newRegistrations()
	for {
		changed := n.cluster.Changed()
		plan.follow(n.cluster.Quorum(), n.cluster.Leadership().NodeID)
		if plan.leader != "" && !time.Now().Before(plan.due) {
			began := time.Now()
			clusterID, err := n.registerOnce(ctx, !registered)
			switch warn := plan.tried(began, err); {
			case rpc.CodeOf(err) == rpc.InvalidRequest:
				return err
			case warn && ctx.Err() == nil:
				n.cfg.Log.WarnContext(ctx, "could not register with the leader yet; retrying", "err", err)
			case err == nil && !registered:
				registered = true
				n.ready(clusterID)
			}
		}
		wait := time.Until(plan.due)
		if wait <= 0 { // while there is no leader
			wait = registerAgain
		}
		select {
		case <-changed:
		case <-n.retuned:
			plan.due = time.Time{}
		case <-time.After(wait):
		case <-ctx.Done():
			return nil
		}
	}
}

// WasRemoved reports whether [Run] has ended because the node in a data directory was removed or
// revoked. The error may come from another node, so only its text tells.
func WasRemoved(dataDir string, err error) bool {
	id, _ := os.ReadFile(filepath.Join(dataDir, "node-id")) // without it, the node hasn't started
	revoked := "node " + strings.TrimSpace(string(id)) + ": " + identity.ErrRevoked.Error()
	return strings.Contains(err.Error(), revoked) || strings.Contains(err.Error(), nodes.ErrRemoved.Error())
}

// registrations plans when a node registers.
type registrations struct {
	due     time.Time // when to register next
	failing time.Time // since when it has failed without a warning, or zero
	backoff *retry.Backoff
	quorum  cluster.Quorum // with which the node registered
	leader  string         // the current leader's id, or ""
	asked   string         // the leader at the last attempt
}

func newRegistrations() *registrations {
	return &registrations{backoff: &retry.Backoff{First: registerSoon, Most: registerLate, Jitter: 0.5}}
}

// follow plans an earlier attempt if there is a new quorum, which may not know the nodes, or if
// there is a new leader and the previous one did not answer.
func (r *registrations) follow(quorum cluster.Quorum, leader string) {
	if quorum != r.quorum {
		r.quorum, r.due = quorum, time.Time{}
	}
	appeared := leader != "" && leader != r.leader
	r.leader = leader
	if !appeared || r.failing.IsZero() {
		return
	}
	if leader != r.asked {
		r.backoff.Reset()
		r.due = time.Time{}
	}
	// All nodes notice the leader together.
	if soon := time.Now().Add(registerSoon/2 + rand.N(registerSoon)); r.due.Before(soon) { //nolint:gosec // not a secret
		r.due = soon
	}
}

// tried plans the next attempt after one that returned err. It reports whether a warning is due:
// the attempts have failed for registerTimeout since the first one or the last warning.
func (r *registrations) tried(began time.Time, err error) (warn bool) {
	now := time.Now()
	r.asked = r.leader
	if err == nil {
		r.backoff.Reset()
		r.failing, r.due = time.Time{}, now.Add(registerAgain/2+rand.N(registerAgain)) //nolint:gosec // not a secret
		return false
	}
	r.due = now.Add(cmp.Or(rpc.RetryAfter(err), r.backoff.Next()))
	if r.failing.IsZero() {
		r.failing = began
	}
	if warn = now.Sub(r.failing) >= registerTimeout; warn {
		r.failing = now
	}
	return warn
}

func (n *node) registerOnce(ctx context.Context, first bool) (clusterID string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	node, tuned := proto.CloneOf(n.registration), n.tuned.Load()
	node.Labels = tuned.Labels
	limits := n.limits(tuned)
	node.Limits = &pb.NodeLimits{MaxInstances: uint32(limits.Instances), MaxMemoryBytes: limits.Memory,
		MaxCpuMillicores: uint32(limits.CPU)}
	node.Epoch = n.agent.Epoch() // a new quorum may not know it
	if n.identity != nil {
		node.KeyHash = identity.KeyHash(n.identity.Current().Certificate)
	}
	resp, err := n.self.RegisterNode(ctx, &pb.RegisterNodeRequest{
		Node: node, ClusterId: n.cluster.ClusterID(), Resuming: n.agent.Resuming(), Journal: n.agent.JournalState(),
		ResumingNames: n.agent.NamesInApps(n.agent.Resuming()),
	})
	if err != nil {
		return "", rpc.FromError(err)
	}
	if first { // later, it is the leader that refuses an old node
		if err := n.checkPeers(ctx); err != nil {
			return "", err
		}
	}
	n.agent.Resume(resp)
	return resp.GetClusterId(), nil
}

func (n *node) ready(clusterID string) {
	n.web.Met()
	info := Info{
		NodeID: n.registration.GetNodeId(), NodeName: n.cfg.NodeName, ClusterID: clusterID,
		RPCAddr: n.registration.GetRpcAddr(), HTTPAddr: n.registration.GetHttpAddr(), Gossip: n.registration.GetGossipAddr(),
		Ingress: n.ingressAddr(),
	}
	n.cfg.Log.Info("joined the cluster", "node_id", info.NodeID, "cluster_id", info.ClusterID,
		"rpc_addr", info.RPCAddr, "http_addr", info.HTTPAddr, "gossip_addr", info.Gossip)
	if n.cfg.Ready != nil {
		n.cfg.Ready(info)
	}
	close(n.joined)
}
