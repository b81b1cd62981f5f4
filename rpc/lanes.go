package rpc

import (
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// HTTP/2 takes turns among streams, but only until their bytes are in the kernel's buffer. On a
// slow or lossy link, that buffer holds the data of many seconds, and a lease would expire behind
// it. So each lane is a TCP connection of its own.

// bulkIdle is when a bulk lane without calls is closed. No stream of reports keeps it open, and
// opening it costs a request for a blob three round trips.
const bulkIdle = 5 * time.Minute

// laneOption is the result of [OnLane].
type laneOption struct {
	grpc.EmptyCallOption

	lane pb.Lane
}

// OnLane makes a call through [Peers] use another lane than its method declares.
func OnLane(lane pb.Lane) grpc.CallOption { return laneOption{lane: lane} }

// declaredLanes returns the lanes by the full names of the methods.
var declaredLanes = sync.OnceValue(func() map[string]pb.Lane {
	lanes := map[string]pb.Lane{}
	for name, method := range ourMethods() {
		lanes[name], _ = proto.GetExtension(method.Options(), pb.E_Lane).(pb.Lane)
	}
	return lanes
})

func laneOf(method string, options []grpc.CallOption) pb.Lane {
	for _, o := range options {
		if chosen, ok := o.(laneOption); ok {
			return chosen.lane
		}
	}
	return declaredLanes()[method]
}

// onLane returns the connection for a call on a lane. If the ordinary connection is open, it stands
// in for a lane that waits to redial a restarted node. It also takes leases during the handshake of
// their lane, since they have no time to spare after an election.
func (p *Peers) onLane(to peerKey, lane pb.Lane) (Conn, error) {
	conn, err := p.conn(peerKey{to.nodeID, to.addr, lane})
	own, ok := conn.(*grpc.ClientConn)
	if !ok || lane == pb.Lane_LANE_UNSPECIFIED {
		return conn, err
	}
	if state := own.GetState(); state == connectivity.Ready || lane == pb.Lane_LANE_BULK && state != connectivity.TransientFailure {
		return own, nil
	}
	conn, err = p.conn(to)
	if ordinary, ok := conn.(*grpc.ClientConn); ok && ordinary.GetState() == connectivity.Ready {
		own.Connect()
		return ordinary, nil
	}
	return own, err
}
