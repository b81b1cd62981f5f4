package cluster

import (
	"encoding/binary"
	"net/netip"
	"testing"

	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A host with many containers has more addresses than fit into a gossip message.
func TestTooManyAddressesDoNotHideTheNode(t *testing.T) {
	t.Parallel()
	n := founded(t, 1)[0]
	var many []netip.Addr
	for i := range 100 {
		ip := [16]byte{0x2a}
		binary.BigEndian.PutUint16(ip[14:], uint16(i))
		many = append(many, netip.AddrFrom16(ip))
	}
	n.gossip.mu.Lock()
	n.gossip.addrs = many
	n.gossip.mu.Unlock()
	n.scores.told.Store(&pb.NodeHealth{Findings: []*pb.HealthFinding{{Acute: true}, {}}})
	n.gossip.telling.Lock() // as gossip does
	defer n.gossip.telling.Unlock()
	var meta pb.GossipMeta
	err := proto.Unmarshal(n.gossip.NodeMeta(memberlist.MetaMaxSize), &meta)
	if err != nil || meta.GetName() != n.cfg.NodeName || len(meta.GetHostAddrs()) == 0 ||
		len(meta.GetHealth().GetFindings()) != 1 {
		t.Errorf("the node announces %v, %v", &meta, err)
	}
}
