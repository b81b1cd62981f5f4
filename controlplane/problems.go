package controlplane

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// dataWithin is how long a check waits for the lists of databases, buckets and queues.
	dataWithin = 1500 * time.Millisecond
	// problemsLast is how long the result of a check counts. Package alert checks more often.
	problemsLast = 15 * time.Second
	// backupWithin is how long people have to start the backup of a restored cluster before an alert.
	backupWithin = 10 * time.Minute
)

// openProblems holds the result of the last check.
type openProblems struct {
	data singleflight.Group

	mu  sync.Mutex // guards the fields below
	all problem.List
	at  time.Time
}

func (o *openProblems) recent() problem.List {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.at) > problemsLast {
		return nil
	}
	return o.all
}

// Problems checks the cluster. It returns an error if another node leads, or may be about to.
//
// A node without a vote checks only if it speaks, because it must ask every agent. If all nodes did
// that, their connections would keep an overloaded cluster from electing a leader.
func (s *Server) Problems(ctx context.Context) (problem.List, error) {
	if !s.Votes() && !s.Speaks() {
		return nil, s.NotLeading()
	}
	resp, err := s.GetClusterStatus(rpc.WithCopyAccepted(ctx), &pb.GetClusterStatusRequest{Check: true})
	return resp.GetProblems().GetAll(), err
}

// Speaks reports whether this node tells the outside what happens. That is the leader, or else one
// of the voters that are in contact, or else the standby of the only voter.
func (s *Server) Speaks() bool {
	if without, _ := s.Vacancy.Leaderless(); without < view.TellAfter {
		return s.Cluster.Leadership().Self
	}
	if holders := s.Vacancy.CopyHolders(); len(holders) > 0 {
		return holders[0].NodeID == s.cfg.NodeID
	}
	return slices.Contains(s.cfg.Standbys(), s.cfg.NodeID)
}

func (s *Server) checkProblems(ctx context.Context, from *source, resp *pb.GetClusterStatusResponse, members []*pb.Member) error {
	status := api.FromStatus(resp)
	expected := slices.DeleteFunc(api.FromMembers(members), func(m api.Member) bool {
		return m.State == "dead" && s.FSM.Setting(raftfsm.SettingRemoved(m.NodeID)) != ""
	})
	for _, n := range s.FSM.Nodes() {
		if _, remembered := s.Cluster.Member(n.GetNodeId()); !remembered && lostLately(n) && !s.isPast(view.Unseen(n)) {
			expected = append(expected, api.Member{Name: n.GetName(), Role: "agent", State: "dead"})
		}
	}
	all := append(s.warnings(members), problem.OfNodes(status, expected)...)
	var reported problem.List
	if s.cfg.Reported != nil { // maybe by an earlier leader
		reported = s.cfg.Reported()
	}
	earlier := slices.Concat(s.problems.recent(), reported)
	if from.lead != nil {
		ofApps, err := s.problemsOfApps(ctx, status, earlier, reported)
		if err != nil {
			return err
		}
		all = slices.Concat(all, ofApps, s.problemsOfFailover(from.lead), problem.OfHistories(members, earlier))
		if s.FSM.Setting(raftfsm.SettingBackupMissed) != "" && resp.GetBackup().GetHasData() && resp.GetBackup().GetUrl() == "" {
			all.Add(problem.Warning, problem.Backup, "restored", "", "The cluster was restored, and has no backup of its own: "+
				"run `wasmatrix backup start URL`, or `wasmatrix backup stop` to do without one").Grace = durationpb.New(backupWithin)
		}
	}
	if err := ctx.Err(); err != nil { // the list may be incomplete
		return err
	}
	all.MutePreviews(func(app string) bool { return s.FSM.Preview(app) != nil })
	all.AwaitRestarts(slices.DeleteFunc(slices.Clone(members), func(m *pb.Member) bool {
		return s.FSM.Setting(raftfsm.SettingRemoved(m.GetNodeId())) == raftfsm.Removed
	}))
	all = all.After(s.problems.recent(), time.Now())
	all.NoteCauses(expected, s.Ledger.All(), from.lead != nil, s.problems.recent(), time.Now())
	s.problems.mu.Lock()
	defer s.problems.mu.Unlock()
	s.problems.all, s.problems.at = all, time.Now()
	return nil
}

func (s *Server) problemsOfApps(ctx context.Context, status api.Status, earlier, reported problem.List) (problem.List, error) {
	providers, providersErr := s.providerService().ListProviders(ctx, &pb.ListProvidersRequest{})
	routed, routesErr := s.ListRoutes(ctx, &pb.ListRoutesRequest{})
	listed, appsErr := s.services.List(ctx)
	var apps []api.App
	for _, a := range listed.GetApps() {
		apps = append(apps, api.FromApp(a))
	}
	routes, records := api.FromRoutes(routed.GetRoutes()), s.Ledger.List("", "")
	events, _, _ := s.EventLog.After(0)
	now, held := time.Now(), func(spec *pb.InstanceSpec) bool { return instances.IsHeld(s.FSM, spec) }
	all := slices.Concat(
		problem.OfProviders(api.FromProviders(providers.GetProviders())), problem.OfCertificates(routes),
		problem.OfRoutes(routes, apps), problem.OfApps(apps), problem.OfInstances(status, records, apps),
		problem.OfRestores(s.FSM.AppRestores(), now), problem.OfSchedules(records, earlier, now), problem.OfHeld(records, held),
		problem.OfAlarms(events, records, earlier, now), problem.OfVolumes(records, s.Board.Volume, earlier),
		problem.OfProcesses(records, s.Board.Stuck), s.problemsOfData(ctx, records, apps),
	)
	all.MutePaused(records, reported, now)
	return all, cmp.Or(providersErr, routesErr, appsErr)
}

// problemsOfData doesn't end the listing with its caller: among many databases, only a complete one
// makes the next one fast.
func (s *Server) problemsOfData(ctx context.Context, records []*pb.Instance, apps []api.App) (all problem.List) {
	l, err := s.leading()
	if err != nil || s.cfg.Data == nil {
		return nil
	}
	select {
	case listed := <-s.problems.data.DoChan("", func() (any, error) {
		ctx, cancel := context.WithTimeout(l.Ctx, problemsLast)
		defer cancel()
		return s.cfg.Data(ctx)
	}):
		all, err = problem.OfData(listed.Val.(problem.Data), records, apps), listed.Err
	case <-time.After(dataWithin):
		err = errors.New("their leader doesn't answer in time")
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		all.Add(problem.Warning, problem.Unchecked, "", "/databases", "The quotas and queues can't be checked: %s",
			rpc.FromError(err).Message)
	}
	return all
}

// problemsOfFailover warns if the other nodes lack room for the instances of one.
func (s *Server) problemsOfFailover(l *lead) (all problem.List) {
	var nodes []placement.Candidate
	s.Ledger.Look(func(now ledger.Now) { nodes = l.placer.Candidates(now, nil) })
	warning := placement.CheckFailover(nodes, s.Ledger.All(), s.Usages.Gauge(s.Ledger.Get), func(string) bool { return true })
	if warning != "" {
		all.Add(problem.Warning, problem.Cluster, "failover", "/nodes", "The cluster is too full: %s", warning)
	}
	return all
}
