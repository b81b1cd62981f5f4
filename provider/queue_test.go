package provider

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestLeaderAcceptsOrRefusesTheJobsOfAllNodes(t *testing.T) {
	t.Parallel()
	c := newSQLCluster(t)
	leader, follower := c.leader()
	table := tableOf(2, []*pb.Provider{running("queue", "queue", "raft:", "timeout", "30s", "quota", "4KiB")}, c.voters...)
	table.Databases = leader.cfg.Databases.Wanted()
	for _, s := range append(c.voters, c.agent) {
		s.Set(table)
	}
	for _, from := range []*site{c.agent, follower, leader} {
		if from == leader {
			leader.server.Stop() // its own guests need no network
		}
		s := from.session("queue", "queue", "queue:send")
		for size, want := range map[int]capability.Status{1: capability.OK, 8 << 10: capability.Exhausted} {
			_, err := s.SendJob(t.Context(), "queue", "guest/mail", capability.Job{Data: make([]byte, size)})
			wantStatus(t, err, want)
		}
	}
	if all, err := leader.Queues().List(t.Context()); len(all) != 1 || all[0].GetWaiting() != 3 {
		t.Errorf("the queues are %v, %v", all, err)
	}
}
