package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// emptyTimeout limits the check whether the cluster is empty.
const emptyTimeout = time.Second

// emptiness holds what is known about whether the cluster has anything in it.
type emptiness struct {
	replayed atomic.Bool // the metadata has everything that was in the log at the start
	used     atomic.Bool // the cluster was seen with something in it
}

// stray returns an error while this node's cluster is empty and nodes of another one call it. That
// is what the first host of a cluster looks like after it got a new disk: its command line has no
// --join, so it has founded a second cluster.
//
// The callers can't prove who they are. So they have no effect on a cluster with anything in it.
func (n *node) stray(ctx context.Context) error {
	caller := n.cluster.ForeignCaller()
	if caller == "" || !n.isEmpty(ctx) {
		return nil
	}
	return rpc.Errorf(rpc.InvalidRequest,
		"this node has founded an empty cluster, but nodes of another cluster call it, such as %s: "+
			"if this host belongs to them, stop the node, empty its data dir, and start it with --join ADDRESS%s",
		caller, n.joinTokenAdvice())
}

func (n *node) joinTokenAdvice() string {
	if n.identity == nil {
		return ""
	}
	return " and the --join-token that `wasmatrix join-token` prints there"
}

// strayWarnings returns the error of stray for `wasmatrix status` and the log.
func (n *node) strayWarnings() []string {
	if err := n.stray(context.Background()); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// isForeignLeader reports whether an order comes from the leader of another cluster. Without TLS,
// that leader takes this node for the one that its host used to be.
func (n *node) isForeignLeader(f *pb.Fence) bool {
	foreign := f.GetLeaderId() != n.id && n.cluster.Solitary()
	if foreign {
		n.cluster.NoteForeignCall(f.GetLeaderAddr())
	}
	return foreign
}

// isEmpty reports whether the cluster certainly has no other node, and no instances, apps, secrets,
// user tokens, keys or databases.
func (n *node) isEmpty(ctx context.Context) bool {
	e := &n.emptiness
	if e.used.Load() || !n.cluster.Solitary() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, emptyTimeout)
	defer cancel()
	if !e.replayed.Load() && n.cluster.Barrier(ctx) != nil {
		return false
	}
	e.replayed.Store(true)
	err := errFound
	if len(n.fsm.Nodes()) <= 1 &&
		len(n.agent.Counts())+len(n.fsm.NewestReleases())+len(n.fsm.Secrets())+len(n.fsm.Security().GetUsers()) == 0 {
		err = n.findData(ctx)
	}
	if errors.Is(err, errFound) {
		e.used.Store(true)
	}
	return err == nil
}

// errFound ends a search at its first result.
var errFound = errors.New("found")

// findData returns errFound if there is a key or a database. Their groups are founded on first use.
func (n *node) findData(ctx context.Context) error {
	if n.fsm.Setting(raftfsm.SettingDatabases) != "" {
		databases, err := n.databases.List(ctx)
		if err != nil {
			return err
		}
		if len(databases) > 0 {
			return errFound
		}
	}
	if n.fsm.Setting(raftfsm.SettingReplicas) == "" {
		return nil
	}
	return n.replicas.Export(ctx, func(_, _, _ string, _ []byte, _ time.Time) error { return errFound })
}
