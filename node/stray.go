package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/agent"
	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/kv/replica"
	sqlreplica "github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// emptyTimeout limits the check whether the cluster is empty.
const emptyTimeout = time.Second

// strayCheck notices that a node has founded a cluster by mistake.
type strayCheck struct {
	cluster   *cluster.Cluster
	fsm       *raftfsm.FSM
	agent     *agent.Agent
	replicas  *replica.Group
	databases *sqlreplica.Group
	insecure  bool

	replayed atomic.Bool // the metadata has everything that was in the log at the start
	used     atomic.Bool // the cluster was seen with something in it
}

// check returns an error while this node's cluster is empty and nodes of another one call it. That
// is what the first host of a cluster looks like after it got a new disk: its command line has no
// --join, so it has founded a second cluster.
//
// The callers can't prove who they are. So they have no effect on a cluster with anything in it.
func (s *strayCheck) check(ctx context.Context) error {
	caller := s.cluster.ForeignCaller()
	if caller == "" || !s.isEmpty(ctx) {
		return nil
	}
	return rpc.Errorf(rpc.InvalidRequest,
		"this node has founded an empty cluster, but nodes of another cluster call it, such as %s: "+
			"if this host belongs to them, stop the node, empty its data dir, and start it with --join ADDRESS%s",
		caller, s.joinTokenAdvice())
}

func (s *strayCheck) joinTokenAdvice() string {
	if s.insecure {
		return ""
	}
	return " and the --join-token that `wasmatrix join-token` prints there"
}

// warnings returns the error of check for `wasmatrix status` and the log.
func (s *strayCheck) warnings() []string {
	if err := s.check(context.Background()); err != nil {
		return []string{err.Error()}
	}
	return nil
}

// isEmpty reports whether the cluster certainly has no other node, and no instances, apps, secrets,
// user tokens, keys or databases.
func (s *strayCheck) isEmpty(ctx context.Context) bool {
	if s.used.Load() || !s.cluster.Solitary() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, emptyTimeout)
	defer cancel()
	if !s.replayed.Load() && s.cluster.Barrier(ctx) != nil {
		return false
	}
	s.replayed.Store(true)
	err := errFound
	if len(s.fsm.Nodes()) <= 1 &&
		len(s.agent.Counts())+len(s.fsm.NewestReleases())+len(s.fsm.Secrets())+len(s.fsm.Security().GetUsers()) == 0 {
		err = s.findData(ctx)
	}
	if errors.Is(err, errFound) {
		s.used.Store(true)
	}
	return err == nil
}

// errFound ends a search at its first result.
var errFound = errors.New("found")

// findData returns errFound if there is a key or a database. Their groups are founded on first use.
func (s *strayCheck) findData(ctx context.Context) error {
	if s.fsm.Setting(raftfsm.SettingDatabases) != "" {
		databases, err := s.databases.List(ctx)
		if err != nil {
			return err
		}
		if len(databases) > 0 {
			return errFound
		}
	}
	if s.fsm.Setting(raftfsm.SettingReplicas) == "" {
		return nil
	}
	return s.replicas.Export(ctx, func(_, _, _ string, _ []byte, _ time.Time) error { return errFound })
}
