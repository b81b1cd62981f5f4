package operator

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

func TestCopyIsReleasedOnlyIfAllVotersAgreeAndHaveEverything(t *testing.T) {
	state := func(id string) *pb.RaftState {
		return &pb.RaftState{NodeId: id, NodeName: id, Copies: []*pb.DataCopy{{
			Group: "keys", Generation: 1, FounderId: "a", LeaderId: "a", LastIndex: 9, CommittedIndex: 9,
			VoterIds: []string{"c", "a", "b"},
		}}}
	}
	same := func(*pb.DataCopy) {}
	for _, test := range []struct {
		name, self string
		voters     int
		change     func(*pb.DataCopy)
		want       string
	}{
		{"three good copies", "d", 3, same, "<nil>"},
		{"five are configured", "d", 5, same, "only 3 of 5"},
		{"it votes again", "a", 3, same, "chosen again"},
		{"it is still a member", "d", 3, func(c *pb.DataCopy) { c.StandbyIds = []string{"d"} }, "changing"},
		{"a newer leader has other voters", "d", 3, func(c *pb.DataCopy) { c.VoterIds[1] = "e" }, "changing"},
		{"one has no vote yet", "d", 3, func(c *pb.DataCopy) { c.VoterIds, c.StandbyIds = c.VoterIds[1:], c.VoterIds[:1] }, "changing"},
		{"no leader", "d", 3, func(c *pb.DataCopy) { c.LeaderId = "" }, "changing"},
		{"founded again", "d", 3, func(c *pb.DataCopy) { c.Generation++ }, "another founding"},
		{"restored on new hosts", "d", 3, func(c *pb.DataCopy) { c.FounderId = "b" }, "another founding"},
		{"an older disk was put back", "d", 3, func(c *pb.DataCopy) { c.LastIndex-- }, "c lacks"},
		{"damage", "d", 3, func(c *pb.DataCopy) { c.Damage = []*pb.Damage{{}} }, "c lacks"},
	} {
		confirmed := []*pb.RaftState{state("a"), state("b"), state("c")}
		test.change(confirmed[2].GetCopies()[0])
		if err := checkRelease(state(test.self), confirmed, test.voters); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
}

func TestFormerVoterDeletesNothingUntilTheVotersConfirm(t *testing.T) {
	t.Parallel()
	voter := startNode(t, "voter", 1)
	standby := startNode(t, "standby", 1, voter.gossip)
	waitFor(t, "a standby", func() bool { return len(standby.cluster.Standbys()) == 1 })
	former, id := startNode(t, "former", 1, voter.gossip), voter.cfg.NodeID
	for _, setting := range groupSettings {
		must(t, voter.cluster.Apply(t.Context(), raftfsm.PutSetting(setting, raftfsm.FoundingValue(1, id))))
	}
	for _, n := range []*testNode{voter, standby, former} {
		n.data.copy.Store(&pb.DataCopy{
			Generation: 1, FounderId: id, LeaderId: id, VoterIds: []string{id}, StandbyIds: []string{standby.cfg.NodeID},
		})
	}
	waitFor(t, "the data to be deleted while the voters are sound", func() bool { return former.release(t.Context()) == nil })
	if got := fmt.Sprint(former.data.deleted); got != "[blobs keys databases]" {
		t.Errorf("the node has deleted %s", got)
	}
	former.data.deleted = nil
	for fault, want := range map[string]string{
		"stale at first": "voter lacks", "blobs vanish after they were read": "missing blobs",
		"not ready": "not ready", "missing history": "missing history", "missing blobs": "missing blobs",
		"damaged keys": "is damaged", "damaged databases": "is damaged", "damaged blobs": "is damaged",
	} {
		voter.data.fault.Store(fault)
		waitFor(t, "the error "+want, func() bool { // on a busy machine, a call may time out first
			voter.data.read.Store(false)
			err := former.release(t.Context())
			if err == nil || len(former.data.deleted) > 0 {
				t.Fatalf("%s: %v, and the node has deleted %v", fault, err, former.data.deleted)
			}
			return strings.Contains(err.Error(), want)
		})
	}
	former.data.fault.Store("older databases")
	wantError(t, errorOf(former.leftover()), "older databases")
}

func TestVoterLooksForBlobsOnTheNodeThatAsks(t *testing.T) {
	t.Parallel()
	voter, path := startNode(t, "voter", 1), rpc.SocketPath(t.TempDir())
	for _, setting := range groupSettings {
		must(t, voter.cluster.Apply(t.Context(), raftfsm.PutSetting(setting, raftfsm.FoundingValue(1, voter.cfg.NodeID))))
	}
	voter.data.fault.Store("blobs only on [former]")
	socket, err := rpc.ListenSocket(path) // whose callers count as Self
	must(t, err)
	server := rpc.NewServer(rpc.ServerConfig{Access: &rpc.Access{Self: identity.Node{ID: "former", Role: identity.Voter}}})
	voter.Register(server)
	var serving errgroup.Group
	serving.Go(func() error { return server.Serve(socket) })
	conn, err := rpc.Dial(rpc.SocketScheme+path, nil)
	must(t, err)
	_, err = pb.NewOperatorServiceClient(conn).ConfirmCopies(t.Context(), &pb.ConfirmCopiesRequest{})
	server.Stop()
	must(t, errors.Join(conn.Close(), serving.Wait()))
	wantError(t, err, "blobs only on [former]")
}
