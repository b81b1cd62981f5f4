package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A data directory contains the identity of its node. If a host is cloned, two nodes have the same
// one. Both would vote, lead and report as the same node, so the second one must not start.

// maxAskedAtStart limits how many known nodes are asked whether this node runs elsewhere.
const maxAskedAtStart = 5

// CopiedError is returned if a node's id belongs to a node that is running elsewhere.
type CopiedError struct{ NodeID, Addr string }

func (e *CopiedError) Error() string {
	host, _, err := net.SplitHostPort(e.Addr)
	if err != nil {
		host = e.Addr
	}
	return fmt.Sprintf("node %s is running at %s; was its data directory copied? Empty it to add this host as a new node",
		e.NodeID, host)
}

// finder asks the nodes at gossip addresses who runs where, without joining them.
type finder struct {
	cfg      Config
	peers    *peerFile
	security *security
}

// checkCopied returns a [CopiedError] if other nodes know that this one runs elsewhere. Call it
// before this process listens. If nobody answers, it returns nil. Then the leader checks the same
// when the node registers.
func (f *finder) checkCopied(ctx context.Context) error {
	asked := slices.Clone(f.cfg.Join)
	for _, addr := range f.peers.addresses() {
		asked = append(asked, addr)
	}
	rand.Shuffle(len(asked), func(i, j int) { asked[i], asked[j] = asked[j], asked[i] })
	asked = asked[:min(len(asked), maxAskedAtStart)]

	var work sync.WaitGroup
	defer work.Wait()
	asking, enough := context.WithTimeout(ctx, answerTimeout)
	defer enough()
	answers := make(chan []listed, len(asked))
	for _, addr := range asked {
		work.Go(func() {
			nodes, err := f.listAt(asking, addr, "")
			if err != nil {
				f.cfg.Log.DebugContext(ctx, "could not ask a node whether this one runs elsewhere", "addr", addr, "err", err)
			}
			answers <- nodes
		})
	}
	for range asked {
		nodes := <-answers
		i := slices.IndexFunc(nodes, func(n listed) bool { return n.Name == f.cfg.NodeID })
		if i < 0 {
			continue // that node may have just started, too
		}
		if !nodes[i].runs() {
			return nil
		}
		at := nodes[i].addr().String()
		if _, runs := f.findAt(ctx, f.cfg.NodeID, at); runs {
			return &CopiedError{NodeID: f.cfg.NodeID, Addr: at}
		}
		return nil
	}
	return nil
}

// NameAt asks the node at a gossip address for its name, which may be newer than what gossip says.
// It returns "" if another node answers, or none.
func (c *Cluster) NameAt(ctx context.Context, nodeID, addr string) string {
	return c.finder.nameAt(ctx, nodeID, addr)
}

// nameAt implements [Cluster.NameAt].
func (f *finder) nameAt(ctx context.Context, nodeID, addr string) string {
	found, runs := f.findAt(ctx, nodeID, addr)
	var meta pb.GossipMeta
	if !runs || proto.Unmarshal(found.Meta, &meta) != nil {
		return ""
	}
	return meta.GetName()
}

// findAt asks the node at a gossip address for its own entry in the list of members. It returns
// false if another node answers, or none.
func (f *finder) findAt(ctx context.Context, nodeID, addr string) (_ listed, runs bool) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return listed{}, false
	}
	nodes, err := f.listAt(ctx, addr, nodeID)
	if err != nil {
		return listed{}, false
	}
	here := slices.DeleteFunc(nodes, func(n listed) bool { return !n.runs() || n.addr() != at })
	if f.cfg.Identity == nil && len(here) > 1 { // another node answers, which replaced this one a moment ago
		return listed{}, false
	}
	i := slices.IndexFunc(here, func(n listed) bool { return n.Name == nodeID })
	if i < 0 {
		return listed{}, false
	}
	return here[i], true
}

// listed is a node in memberlist's messages.
type listed struct {
	Name  string
	Addr  []byte
	Port  uint16
	Meta  []byte
	State memberlist.NodeStateType
}

func (n listed) runs() bool {
	return n.State == memberlist.StateAlive || n.State == memberlist.StateSuspect
}

func (n listed) addr() netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}

// listAt asks the node at a gossip address which nodes it knows. It doesn't join that node. nodeID
// is the one that must answer, or "" for any.
func (f *finder) listAt(ctx context.Context, addr, nodeID string) ([]listed, error) {
	tcp, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer tcp.Close()
	defer context.AfterFunc(ctx, func() { _ = tcp.Close() })()
	conn := f.security.client(tcp, nodeID)
	request := bytes.NewBuffer([]byte{pushPullType})
	if err := codec.NewEncoder(request, &codec.MsgpackHandle{}).Encode(listHeader{}); err != nil {
		return nil, err
	}
	if _, err := conn.Write(request.Bytes()); err != nil {
		return nil, err
	}
	answer, err := checkStream(conn)
	if err != nil {
		return nil, err
	}
	var kind [1]byte
	if _, err := io.ReadFull(answer, kind[:]); err != nil {
		return nil, err
	}
	if kind[0] != pushPullType {
		return nil, errors.New("the node did not list the nodes that it knows")
	}
	var header listHeader
	list := codec.NewDecoder(answer, &codec.MsgpackHandle{})
	if err := list.Decode(&header); err != nil {
		return nil, err
	}
	nodes := make([]listed, header.Nodes) // checkStream has checked the number
	for i := range nodes {
		if err := list.Decode(&nodes[i]); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}
