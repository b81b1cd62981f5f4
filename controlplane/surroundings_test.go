package controlplane

import (
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// surroundings is the cluster and the network of a server. A test may replace both.
type surroundings struct {
	Cluster

	dial func(nodeID, addr string) (rpc.Conn, error)
}

// surrounded returns a server with such surroundings.
func surrounded(cfg Config, c Cluster, fsm *raftfsm.FSM) *Server {
	around := &surroundings{c, func(_, addr string) (rpc.Conn, error) { return rpc.Dial(addr, nil) }}
	peers := rpc.NewPeersOver(func(nodeID, addr string) (rpc.Conn, error) { return around.dial(nodeID, addr) })
	return New(cfg, around, fsm, peers, discardEvents{})
}

func surroundingsOf(s *Server) *surroundings { return s.cluster.(*surroundings) }
