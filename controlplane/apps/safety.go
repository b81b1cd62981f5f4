package apps

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/controlplane/ledger"
	"github.com/wasmatrix/wasmatrix/controlplane/placement"
	"github.com/wasmatrix/wasmatrix/controlplane/safety"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// reachWithin is how long a list of apps waits for the leaders of the keys and the databases.
const reachWithin = 750 * time.Millisecond

// assess sets the safety of some apps. It doesn't fail: what it can't find out is unknown.
func (a *appService) assess(ctx context.Context, l *Lead, apps []*pb.App) {
	if l == nil || len(apps) == 0 {
		for _, app := range apps {
			app.Safety = safety.Unknown("the cluster has no leader")
		}
		return
	}
	s := a.services
	ctx, cancel := context.WithTimeout(ctx, reachWithin)
	defer cancel()
	keys := make(chan safety.Reach)
	go func() { keys <- s.reachOf(ctx, raftcopy.Keys) }()
	reaches := map[string]safety.Reach{raftcopy.Databases: s.reachOf(ctx, raftcopy.Databases)}
	reaches[raftcopy.Keys] = <-keys

	facts := s.safetyFacts(l)
	facts.Reaches = reaches
	for _, newest := range s.FSM.NewestReleases() {
		facts.Apps = append(facts.Apps, a.brief(newest))
	}
	for _, app := range apps {
		app.Safety = safety.Assess(facts, app)
	}
}

func (s *Services) reachOf(ctx context.Context, group string) safety.Reach {
	resp, err := s.dataClient().GetReach(ctx, &pb.GetReachRequest{Keys: group == raftcopy.Keys})
	if err != nil {
		s.Log.DebugContext(ctx, "can't tell how far back apps can be restored", "err", err)
		return safety.Reach{Unknown: "the " + group + " have no leader, or it isn't ready; see `wasmatrix status`"}
	}
	return safety.Reach{GetReachResponse: resp}
}

// safetyFacts returns the facts that this leader has in its memory. Nodes with the same IP address
// count as one host.
func (s *Services) safetyFacts(l *Lead) safety.Facts {
	f := safety.Facts{
		Now: s.cfg.HistoryTime(), Hosts: map[string]string{}, Providers: s.FSM.Providers(), Places: map[string][]string{},
	}
	hostsByID := map[string]string{}
	for _, m := range s.cfg.Members() {
		if m.GetState() != "alive" && m.GetState() != "draining" {
			continue
		}
		host, _, _ := net.SplitHostPort(m.GetRpcAddr())
		f.Hosts[m.GetName()], hostsByID[m.GetNodeId()] = host, host
		if known, _ := s.Cluster.Member(m.GetNodeId()); known.BadDisk {
			f.BadDisks = append(f.BadDisks, m.GetName())
		} else if known.Aside != nil {
			f.Aside = append(f.Aside, m.GetName())
		}
	}
	for _, m := range s.Vacancy.AllVoters() {
		f.Voters = append(f.Voters, m.Name)
	}
	if !l.recovery.Recovering() {
		f.Copies, _ = s.cfg.DataCopies()
	}
	var nodes []placement.Candidate
	s.Ledger.Look(func(now ledger.Now) { nodes = l.placer.Candidates(now, nil) })
	f.Stranded = placement.Stranded(nodes, hostsByID, s.Ledger.All(), s.Usages.Gauge(s.Ledger.Get))
	f.Unprepared = l.modules.Unprepared(nodes, hostsByID)
	for _, p := range f.Providers {
		for _, m := range s.cfg.Registry.PlacesOf(p) {
			f.Places[p.GetProviderId()] = append(f.Places[p.GetProviderId()], m.Name)
		}
		slices.Sort(f.Places[p.GetProviderId()])
	}
	if s.cfg.Backup != nil {
		f.Backup = s.cfg.Backup()
	}
	if s.cfg.BlobStorage != nil {
		f.BlobsInS3 = slices.Contains([]string{api.Moving, api.InS3, api.Returning}, s.cfg.BlobStorage().GetState())
	}
	return f
}
