package cluster

import (
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// silentAdmission returns the admission of a node that doesn't run.
func silentAdmission() *admission {
	r := silentRoster()
	return &admission{cfg: r.cfg, peers: &peerFile{}, id: r.id, roster: r}
}

func TestNodeWithAnotherProtocolIsRejected(t *testing.T) {
	a := silentAdmission()
	peer := &memberlist.Node{Name: "them", Addr: net.IPv4(10, 0, 0, 7), Port: 7400}
	meta := &pb.GossipMeta{Name: "b3", Protocol: Protocol + 1, Version: "9.9.9"}
	err := a.compatible(peer, meta)
	var other *VersionError
	if !errors.As(err, &other) {
		t.Fatalf("got %v", err)
	}
	for _, want := range []string{`"b3"`, "10.0.0.7:7400", "9.9.9", "upgrade the older one"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("no %s in %q", want, err)
		}
	}
	meta.Protocol = Protocol
	if err := a.compatible(peer, meta); err != nil {
		t.Fatalf("the same protocol: %v", err)
	}
}

func TestNewNodeNeedsOurClusterAndAFreeName(t *testing.T) {
	a := silentAdmission()
	ours := idOf("our cluster")
	hear(t, a.roster, stateAlive, &pb.GossipMeta{Name: "alive", ClusterId: ours})
	hear(t, a.roster, stateDead, &pb.GossipMeta{Name: "dead"})
	for _, c := range []struct {
		name, cluster string
		admitted      bool
	}{{"new", ours, true}, {"dead", "", true}, {"alive", ours, false}, {"us", ours, false}, {"new", idOf("another"), false}} {
		meta, err := proto.Marshal(&pb.GossipMeta{Name: c.name, ClusterId: c.cluster, Protocol: Protocol})
		must(t, err)
		err = a.NotifyMerge([]*memberlist.Node{{Name: idOf("new"), Addr: net.IPv4(127, 0, 0, 1), Meta: meta}})
		if (err == nil) != c.admitted {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// A peer with any metadata is either accepted or rejected, and never crashes the node.
func FuzzGossipMeta(f *testing.F) {
	const them = "11111111-1111-4111-8111-111111111111"
	for _, m := range []*pb.GossipMeta{
		{}, {Name: "b3", Protocol: Protocol, Version: "1.0.0", RpcPort: 7401, HttpPort: 7402, LeaderId: them, LeaderTerm: 7},
		{Name: "b3", Protocol: Protocol, Leaving: true, Voter: true, ClusterId: them, QuorumGeneration: 1, QuorumFounder: them},
	} {
		raw, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(raw)
	}
	f.Add([]byte{0x0a, 0xff})
	f.Fuzz(func(t *testing.T, meta []byte) {
		a := silentAdmission()
		peer := &memberlist.Node{Name: them, Addr: net.IPv4(10, 0, 0, 7), Port: 7400, Meta: meta}
		refused := a.NotifyAlive(peer)
		a.roster.saw(peer, stateAlive)
		m := a.roster.get(them)
		if m == nil && refused == nil {
			t.Fatal("a peer was neither rejected nor added")
		}
		if m != nil && !quorumOf(m.meta).valid() {
			t.Fatalf("a peer was added with quorum %+v", quorumOf(m.meta))
		}
	})
}

// A file that contains null once crashed the node.
func FuzzPeerFile(f *testing.F) {
	f.Add([]byte(`{"22222222-2222-4222-8222-222222222222":"10.0.0.7:7400","x":"10.0.0.9:7400"}`))
	f.Add([]byte(`null`))
	f.Add([]byte(`{`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		path := filepath.Join(t.TempDir(), "peers.json")
		if err := os.WriteFile(path, raw, 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := openPeerFile(path)
		if err != nil {
			return // the error names the file to remove
		}
		if err := p.update(map[string]string{"11111111-1111-4111-8111-111111111111": "10.0.0.8:7400"}, nil); err != nil {
			t.Fatal(err)
		}
		again, err := openPeerFile(path)
		if err != nil || !maps.Equal(again.addresses(), p.addresses()) {
			t.Fatalf("wrote %v and read %v, %v", p.addresses(), again, err)
		}
	})
}
