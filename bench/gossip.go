package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/cluster"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Types of memberlist's messages.
const (
	pingMessage     = 0
	ackMessage      = 2
	suspectMessage  = 3
	aliveMessage    = 4
	deadMessage     = 5
	nodesMessage    = 6
	compoundMessage = 7
	checksumMessage = 12
)

// gossip speaks memberlist's protocol for all simulated agents, on one port. A real member
// remembers all others, and this process has no memory for thousands of them. Simulated members
// share one list. They answer pings, deny that they are dead, and send and receive lists of nodes
// as often as real members do.
type gossip struct {
	packets net.PacketConn
	streams net.Listener
	count   func(addr string) // called for each message from or to a real node

	learning sync.Once

	mu     sync.Mutex // guards the fields below
	nodes  map[string]*gossiped
	others map[string]*gossiped // the real nodes, as they were at first
	list   []byte               // all nodes, encoded
}

// gossiped is what memberlist tells about a node in a list.
type gossiped struct {
	Name        string
	Addr        []byte
	Port        uint16
	Meta        []byte
	Incarnation uint32
	State       int
	Vsn         []uint8
}

func listenGossip(count func(addr string)) (*gossip, error) {
	at := fmt.Sprintf("0.0.0.0:%d", swarmGossipPort)
	packets, err := net.ListenPacket("udp", at)
	if err != nil {
		return nil, err
	}
	streams, err := net.Listen("tcp", at)
	if err != nil {
		return nil, errors.Join(err, packets.Close())
	}
	return &gossip{packets: packets, streams: streams, count: count, nodes: map[string]*gossiped{}}, nil
}

// add makes agents members. It returns a list of them, with which they join real nodes.
func (g *gossip) add(agents []*simulated, clusterID string) (list []byte, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	added := map[string]*gossiped{}
	for _, a := range agents {
		meta, err := proto.Marshal(&pb.GossipMeta{
			Name: a.node.GetName(), ClusterId: clusterID, Protocol: cluster.Protocol, Version: "simulated",
			RpcPort: swarmRPCPort, HttpPort: swarmRPCPort,
		})
		if err != nil {
			return nil, err
		}
		added[a.node.GetNodeId()] = &gossiped{
			Name: a.node.GetNodeId(), Addr: net.ParseIP(a.ip).To4(), Port: swarmGossipPort, Meta: meta, Incarnation: 1,
			Vsn: []uint8{memberlist.ProtocolVersionMin, memberlist.ProtocolVersionMax, memberlist.ProtocolVersion2Compatible, 0, 0, 0},
		}
	}
	maps.Copy(g.nodes, added)
	if err := g.encodeLocked(); err != nil {
		return nil, err
	}
	return encodeList(added)
}

func encodeList(nodes map[string]*gossiped) ([]byte, error) {
	list := bytes.NewBuffer([]byte{nodesMessage})
	to := codec.NewEncoder(list, &codec.MsgpackHandle{})
	if err := to.Encode(struct {
		Nodes, UserStateLen int
		Join                bool
	}{Nodes: len(nodes)}); err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if err := to.Encode(n); err != nil {
			return nil, err
		}
	}
	return list.Bytes(), nil
}

func (g *gossip) nodeList() (list []byte, nodes int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.list, len(g.nodes)
}

// run answers real nodes until the ports are closed.
func (g *gossip) run() error {
	var answers sync.WaitGroup
	defer answers.Wait()
	answers.Go(func() {
		for {
			conn, err := g.streams.Accept()
			if err != nil {
				return
			}
			answers.Go(func() { _ = g.answer(conn) }) // the other node tries again
		}
	})
	packet := make([]byte, math.MaxUint16)
	for {
		n, from, err := g.packets.ReadFrom(packet)
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, m := range messagesIn(packet[:n]) {
			g.receive(m, from)
		}
	}
}

func (g *gossip) close() {
	_ = g.packets.Close()
	_ = g.streams.Close()
}

// messagesIn returns the messages in a packet of a real node.
func messagesIn(packet []byte) (messages [][]byte) {
	if packet[0] == checksumMessage {
		packet = packet[5:]
	}
	if packet[0] != compoundMessage {
		return [][]byte{packet}
	}
	count := int(packet[1])
	lengths, rest := packet[2:2+2*count], packet[2+2*count:]
	for n := range count {
		length := binary.BigEndian.Uint16(lengths[2*n:])
		messages, rest = append(messages, rest[:length]), rest[length:]
	}
	return messages
}

func encoded(kind byte, message any) []byte {
	b := bytes.NewBuffer([]byte{kind})
	codec.NewEncoder(b, &codec.MsgpackHandle{}).MustEncode(message)
	return b.Bytes()
}

type ack struct {
	SeqNo   uint32
	Payload []byte
}

// receive answers pings and denies rumors.
func (g *gossip) receive(message []byte, from net.Addr) {
	var told struct {
		SeqNo, Incarnation uint32
		Node               string
	}
	if codec.NewDecoderBytes(message[1:], &codec.MsgpackHandle{}).Decode(&told) != nil {
		return
	}
	var answer []byte
	switch message[0] {
	case pingMessage:
		answer = encoded(ackMessage, ack{SeqNo: told.SeqNo})
	case suspectMessage, deadMessage:
		g.mu.Lock()
		n := g.nodes[told.Node]
		if n != nil && n.Incarnation <= told.Incarnation {
			n.Incarnation = told.Incarnation + 1
			answer = encoded(aliveMessage, struct {
				Incarnation uint32
				Node        string
				Addr        []byte
				Port        uint16
				Meta        []byte
				Vsn         []uint8
			}{n.Incarnation, n.Name, n.Addr, n.Port, n.Meta, n.Vsn})
		}
		g.mu.Unlock()
	}
	if answer != nil {
		g.count(from.String())
		g.count(from.String())
		_, _ = g.packets.WriteTo(answer, from) // packets may be lost
	}
}

// answer answers a ping or a list of nodes over TCP.
func (g *gossip) answer(conn net.Conn) error {
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return err
	}
	kind := make([]byte, 1)
	if _, err := io.ReadFull(conn, kind); err != nil {
		return err
	}
	from := codec.NewDecoder(conn, &codec.MsgpackHandle{})
	var head struct {
		SeqNo uint32
		Nodes int
	}
	if err := from.Decode(&head); err != nil {
		return err
	}
	if kind[0] == pingMessage {
		_, err := conn.Write(encoded(ackMessage, ack{SeqNo: head.SeqNo}))
		return err
	}
	for range head.Nodes {
		if err := from.Decode(&struct{}{}); err != nil {
			return err
		}
	}
	list, _ := g.nodeList()
	_, err := conn.Write(list)
	return err
}

// exchange sends a list of nodes to a real node, and receives its list.
func (g *gossip) exchange(addr string, list []byte) error {
	conn, err := net.DialTimeout("tcp", addr, 10*time.Second)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	if _, err := conn.Write(list); err != nil {
		return err
	}
	g.count(addr)
	g.count(addr)
	g.learning.Do(func() { err = g.learn(conn) })
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, conn)
	return err
}

// learn adds the real nodes from a list of one of them. A real node that restarts asks any member
// for the others.
func (g *gossip) learn(list io.Reader) error {
	kind := make([]byte, 1)
	if _, err := io.ReadFull(list, kind); err != nil {
		return err
	}
	from := codec.NewDecoder(list, &codec.MsgpackHandle{})
	var head struct{ Nodes int }
	err := from.Decode(&head)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.others = map[string]*gossiped{}
	for ; err == nil && head.Nodes > 0; head.Nodes-- {
		n := new(gossiped)
		if err = from.Decode(n); err == nil && g.nodes[n.Name] == nil {
			g.others[n.Name] = n
		}
	}
	return errors.Join(err, g.encodeLocked())
}

func (g *gossip) encodeLocked() (err error) {
	all := maps.Clone(g.nodes)
	maps.Copy(all, g.others)
	g.list, err = encodeList(all)
	return err
}

// disturb does to a real node what the members of a real cluster do: on average, each of them is
// pinged once in the time between two pings, and receives one list of nodes in the time between two
// lists.
func (g *gossip) disturb(ctx context.Context, addr, nodeID string) error {
	to, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return err
	}
	pings := time.NewTicker(500 * time.Millisecond)
	defer pings.Stop()
	listed := time.Now()
	for seq := uint32(0); ; seq++ {
		select {
		case <-pings.C:
		case <-ctx.Done():
			return nil
		}
		_, _ = g.packets.WriteTo(encoded(pingMessage, struct {
			SeqNo uint32
			Node  string
		}{seq, nodeID}), to)
		list, nodes := g.nodeList()
		rare := math.Ceil(max(0, math.Log2(float64(nodes))-5)) + 1 // as memberlist does it
		if time.Since(listed) > time.Duration(rare)*10*time.Second {
			listed = time.Now()
			_ = g.exchange(addr, list) // the node may be down
		}
	}
}
