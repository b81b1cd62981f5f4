package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// follower returns a node that doesn't lead, and the names of all others.
func (s scene) follower() (_ *node, others string) {
	at := slices.IndexFunc(s.sim.nodes, func(n *node) bool { return n.id != s.sim.quorum.leader().id })
	return s.sim.nodes[at], strings.Join(slices.Delete([]string{"n1", "n2", "n3"}, at, at+1), " ")
}

// The simulated leader stays, as a real one does if no voter reaches more nodes.
func TestInstanceThatCannotGetItsLeaseMoves(t *testing.T) {
	play(t, 1, 3, func(s scene) {
		s.startThree("daemon", pb.PolicyType_POLICY_TYPE_ALWAYS, pb.OnPartition_ON_PARTITION_KEEP)
		s.startThree("alone", pb.PolicyType_POLICY_TYPE_ALWAYS, pb.OnPartition_ON_PARTITION_STOP)
		leader := s.sim.quorum.leader()
		cutOff, others := s.follower()
		s.sim.net.change(func() {
			s.sim.net.cut[way{cutOff.addr, leader.addr}], s.sim.net.cut[way{leader.addr, cutOff.addr}] = true, true
		})
		time.Sleep(16 * time.Second)
		running := 0
		for _, l := range s.sim.alive() {
			list := &agentList{}
			s.must(list.refresh(l))
			running += len(list.once)
		}
		if running != 3 {
			s.t.Errorf("%d of 3 instances run while the link is broken", running)
		}
		s.sim.net.change(func() { clear(s.sim.net.cut) })
		time.Sleep(time.Minute)
		s.runsOn("alone", others)
		s.runsOn("daemon", "n1 n2 n3")
	})
}

// Gossip finds the node alive in each good second, so it is never lost.
func TestInstancesLeaveAFlappingLinkAndNeverRunTwice(t *testing.T) {
	for seed := range uint64(3) {
		play(t, seed, 3, func(s scene) {
			s.startThree("alone", pb.PolicyType_POLICY_TYPE_ALWAYS, pb.OnPartition_ON_PARTITION_STOP)
			s.must(s.startGroup(s.t.Context(), s.random, 3, &pb.InstanceSpec{
				Name: "daily", ModuleHash: s.sim.module, Schedule: "@every 24h",
			}))
			flapping, others := s.follower()
			for range 6 {
				s.sim.net.change(func() {
					for _, n := range s.sim.nodes {
						s.sim.net.cut[way{flapping.addr, n.addr}], s.sim.net.cut[way{n.addr, flapping.addr}] = n != flapping, n != flapping
					}
				})
				time.Sleep(2 * time.Second)
				s.sim.net.change(func() { clear(s.sim.net.cut) })
				time.Sleep(time.Second)
			}
			time.Sleep(15 * time.Second)
			s.runsOn("daily", others)
			s.runsOn("alone", "n1 n2 n3") // a command stays while it has its lease
		})
	}
}

func TestSchedulesLeaveABadDiskAndReturnButCommandsStay(t *testing.T) {
	play(t, 1, 3, func(s scene) {
		s.startThree("daemon", pb.PolicyType_POLICY_TYPE_ALWAYS, pb.OnPartition_ON_PARTITION_KEEP)
		s.must(s.startGroup(s.t.Context(), s.random, 3, &pb.InstanceSpec{
			Name: "daily", ModuleHash: s.sim.module, Schedule: "@every 24h",
		}))
		bad, others := s.follower()
		bad.badDisk.Store(true)
		time.Sleep(time.Minute)
		s.runsOn("daily", "n1 n2 n3") // gossip alone moves nothing

		bad.life.ready.Shutdown()
		for _, n := range s.sim.nodes {
			n.badDisk.Store(n.id != s.sim.quorum.leader().id)
		}
		time.Sleep(time.Minute)
		s.runsOn("daily", "n1 n2 n3") // one good disk is no majority

		for _, n := range s.sim.nodes {
			n.badDisk.Store(n == bad)
		}
		time.Sleep(10 * time.Second)
		s.runsOn("daily", others)
		s.runsOn("daemon", "n1 n2 n3")

		bad.badDisk.Store(false)
		bad.life.ready.Resume()
		time.Sleep(time.Minute)
		s.runsOn("daily", others) // the fault may only pause
		time.Sleep(2 * time.Minute)
		s.runsOn("daily", "n1 n2 n3")
	})
}
