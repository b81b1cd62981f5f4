package controlplane

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/cluster"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/logging/logbook"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// searchTimeout is how long the nodes may search if the caller has no deadline.
const searchTimeout = time.Minute

// logService serves LogService.
type logService struct {
	pb.UnimplementedLogServiceServer
	server *Server
}

// SearchLogs implements the RPC of that name. It returns before the caller's deadline, with the
// answers that it has.
func (l *logService) SearchLogs(ctx context.Context, req *pb.SearchLogsRequest) (*pb.SearchLogsResponse, error) {
	if err := logbook.Validate(req); err != nil {
		return nil, err
	}
	l.server.apps.HideFormerApp(scope.Of(ctx), req)
	within := searchTimeout
	if deadline, ok := ctx.Deadline(); ok {
		within = time.Until(deadline) * 4 / 5
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	var (
		asking errgroup.Group
		mu     sync.Mutex // guards found and silent
	)
	found, silent := &pb.SearchLogsResponse{}, map[string]string{}
	asking.SetLimit(view.SendAtOnce)
	for _, m := range l.server.Vacancy.Everyone() {
		asking.Go(func() error {
			some, err := l.ask(ctx, m, req)
			mu.Lock()
			defer mu.Unlock()
			if found = logbook.Merge(req, found, some); err != nil {
				silent[m.Name] = rpc.FromError(err).Message
			}
			return nil
		})
	}
	err := asking.Wait()
	found.SilentNodes = silent
	return found, err
}

func (l *logService) ask(ctx context.Context, m cluster.Member, req *pb.SearchLogsRequest) (*pb.SearchLogsResponse, error) {
	s := l.server
	switch {
	case !view.Reachable(m) && s.isPast(m):
		return &pb.SearchLogsResponse{}, nil
	case !view.Reachable(m):
		return nil, errors.New("it is down")
	}
	if err := checkLogReader(ctx, m.NodeID); err != nil {
		return nil, err
	}
	if m.BadDisk { // the search of the other nodes must not wait for it
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, view.CallTimeout)
		defer cancel()
	}
	ctx, done := s.WhileReachable(ctx, m)
	defer done()
	resp, err := pb.NewLogServiceClient(s.Peers.Conn(m.NodeID, m.RPCAddr)).ReadLogbook(ctx, &pb.ReadLogbookRequest{Search: req})
	for _, r := range resp.GetFound().GetRecords() {
		r.NodeName = m.Name
	}
	for _, g := range resp.GetFound().GetGroups() {
		if g.GetLatest() != nil {
			g.Latest.NodeName = m.Name
		}
	}
	if err != nil && m.BadDisk {
		err = errors.New("its disk hangs or fails")
	} else if rpc.CodeOf(err) == rpc.Timeout {
		err = errors.New("it took too long; search a shorter time")
	}
	return resp.GetFound(), err
}

// ReadLogbook implements the RPC of that name.
func (l *logService) ReadLogbook(ctx context.Context, req *pb.ReadLogbookRequest) (*pb.ReadLogbookResponse, error) {
	if err := checkLogReader(ctx, l.server.cfg.NodeID); err != nil {
		return nil, err
	}
	if l.server.cfg.Logbook == nil {
		return &pb.ReadLogbookResponse{}, nil
	}
	found, err := l.server.cfg.Logbook.Search(ctx, req.GetSearch())
	return &pb.ReadLogbookResponse{Found: found}, err
}

// lostLately reports whether a node was lost within the time of its logs. Gossip forgets it sooner.
func lostLately(n *pb.Node) bool {
	return n.GetState() == pb.NodeState_NODE_STATE_LOST && !n.GetGivenUp() &&
		time.Since(n.GetLostAt().AsTime()) < logbook.DefaultKeep
}

// isPast reports whether nobody misses a node that is down: it was removed or replaced, or has been
// gone for long.
func (s *Server) isPast(m cluster.Member) bool {
	n, _ := s.FSM.Node(m.NodeID)
	_, remembered := s.Cluster.Member(m.NodeID)
	return !remembered && view.Gone(n) && !lostLately(n) && !slices.Contains(s.Cluster.Voters(), m.NodeID) ||
		s.FSM.Setting(raftfsm.SettingRemoved(m.NodeID)) != "" ||
		slices.ContainsFunc(s.Cluster.Members(),
			func(other cluster.Member) bool { return other.Name == m.Name && view.Reachable(other) })
}
