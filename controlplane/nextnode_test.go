package controlplane

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/controlplane/internal/rig"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// refusingConn is a connection to an agent that refuses every generation of an instance.
type refusingConn struct {
	rpc.Conn

	orders *atomic.Int64
}

func (c refusingConn) Invoke(ctx context.Context, _ string, req, resp any, _ ...grpc.CallOption) error {
	order, ok := req.(*pb.NodeAgentServiceStartInstanceRequest)
	if !ok || c.orders.Add(1) > 100 {
		return fmt.Errorf("unexpected call: %w", context.Canceled)
	}
	proto.Merge(resp.(proto.Message), &pb.NodeAgentServiceStartInstanceResponse{Failures: []*pb.StartFailure{{
		InstanceId: order.GetOrders()[0].GetInstanceId(), ErrorCode: string(rpc.InvalidRequest), Message: "refused",
		RefusedGeneration: order.GetOrders()[0].GetGeneration(),
	}}})
	return ctx.Err()
}

func (refusingConn) Close() error { return nil }

// A stolen agent certificate must not keep the leader busy forever.
func TestStartEndsIfAgentsRefuseEveryGeneration(t *testing.T) {
	s, _, c := leads(t)
	var orders atomic.Int64
	rig.SurroundingsOf(s.View).Dial = func(string, string) (rpc.Conn, error) { return refusingConn{orders: &orders}, nil }
	for n := range c.Nodes {
		c.Nodes[n].RPCAddr = "10.0.0.1:7401"
	}
	resp, err := s.StartInstance(t.Context(), &pb.StartInstanceRequest{InstanceIds: []string{rig.OnceID}, Spec: &pb.InstanceSpec{
		Name: "web", ModuleHash: "sha256:" + fmt.Sprintf("%064d", 1), MemoryLimitBytes: 4 << 20,
	}})
	if n := orders.Load(); err != nil || len(resp.GetFailures()) != 1 || n > int64(len(c.Nodes))+1 {
		t.Errorf("%d nodes got %d orders, and the start returned %v, %v", len(c.Nodes), n, resp, err)
	}
}
