package rpc

import (
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// An upload over a lossy link restarted all processes of its node: their lease waited behind it.
func TestLeasesAndBulkDataHaveConnectionsOfTheirOwn(t *testing.T) {
	p := startPort(t)
	serve(t, p, NewServer(ServerConfig{}))
	peers := NewPeers(nil)
	defer peers.Close()
	socketOf := func(method string, options ...grpc.CallOption) string {
		var used peer.Peer
		// The server lacks the methods, and says so on the same connection.
		_ = peers.Conn("n", p.Addr().String()).Invoke(t.Context(), method, &emptypb.Empty{}, &emptypb.Empty{},
			append(options, grpc.Peer(&used), grpc.WaitForReady(true))...)
		return used.LocalAddr.String()
	}
	const report, renew = pb.ControlPlaneService_ReportStatus_FullMethodName, pb.ControlPlaneService_RenewContact_FullMethodName
	ordinary, bulk := socketOf(report), socketOf(pb.BlobReplicaService_WriteBlobContent_FullMethodName)
	// gRPC lets calls use a new connection just before it calls the connection ready.
	waitFor(t, "the ordinary connection", func() bool {
		conn, _ := peers.conn(peerKey{nodeID: "n", addr: p.Addr().String()})
		open, ok := conn.(*grpc.ClientConn)
		return ok && open.GetState() == connectivity.Ready
	})
	if socketOf(renew) != ordinary {
		t.Error("the first lease has waited for a handshake")
	}
	waitFor(t, "the lane of leases", func() bool { return socketOf(renew) != ordinary })
	lease := socketOf(renew)
	if bulk == ordinary || bulk == lease {
		t.Errorf("blobs use %s, reports %s, and leases %s", bulk, ordinary, lease)
	}
	if socketOf(pb.ControlPlaneService_CheckTerm_FullMethodName) != lease || socketOf(report, OnLane(pb.Lane_LANE_LEASE)) != lease {
		t.Error("a call is not on the lane of leases")
	}
}

func TestForwardedCallNamesTheFaultOfItsLink(t *testing.T) {
	nodes, p, peers := startNodes(t), startPort(t), NewPeersOver(func(string, string) (Conn, error) {
		return Dial(SocketScheme+"/dev/null/none", nil)
	})
	defer peers.Close()
	s := NewServer(ServerConfig{Leader: nodes[1], Peers: peers, LinkFault: func(string) string { return "check the MTU" }})
	pb.RegisterControlPlaneServiceServer(s, nodes[1])
	serve(t, p, s)
	_, err := pb.NewControlPlaneServiceClient(dial(t, p.Addr().String())).StartInstance(t.Context(), &pb.StartInstanceRequest{})
	if !Retryable(err) || !strings.Contains(err.Error(), "check the MTU") {
		t.Error(err)
	}
}
