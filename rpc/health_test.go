package rpc

import (
	"context"
	"sync/atomic"
	"testing"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

func TestControlPlaneIsHealthyWhenReady(t *testing.T) {
	noLeaks(t)
	var ready atomic.Bool
	p := startPort(t)
	serve(t, p, NewServer(ServerConfig{Ready: func(context.Context) error {
		if !ready.Load() {
			return Errorf(NoLeader, "no leader is known")
		}
		return nil
	}}))
	peers := NewPeers(nil)
	defer peers.Close()
	conn := peers.Conn("n", p.Addr().String())
	client := healthpb.NewHealthClient(conn)
	const (
		serving    = healthpb.HealthCheckResponse_SERVING
		notServing = healthpb.HealthCheckResponse_NOT_SERVING
		plane      = "wasmatrix.v1.ControlPlaneService"
		agent      = "wasmatrix.v1.NodeAgentService"
	)
	check := func(service string, want healthpb.HealthCheckResponse_ServingStatus) {
		t.Helper()
		resp, err := client.Check(t.Context(), &healthpb.HealthCheckRequest{Service: service})
		if err != nil || resp.GetStatus() != want {
			t.Errorf("%q is %v, %v", service, resp.GetStatus(), err)
		}
	}
	check("", serving) // the process answers; nobody should restart it because there is no leader
	check(agent, serving)
	check(plane, notServing)
	if _, err := client.Check(t.Context(), &healthpb.HealthCheckRequest{Service: "none"}); err == nil {
		t.Error("an unknown service is healthy")
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch, err := client.Watch(ctx, &healthpb.HealthCheckRequest{Service: plane})
	if err != nil {
		t.Fatal(err)
	}
	if first, err := watch.Recv(); err != nil || first.GetStatus() != notServing {
		t.Errorf("first seen: %v, %v", first, err)
	}
	ready.Store(true)
	if next, err := watch.Recv(); err != nil || next.GetStatus() != serving {
		t.Errorf("seen next: %v, %v", next, err)
	}
	list, err := client.List(t.Context(), &healthpb.HealthListRequest{})
	if err != nil || len(list.GetStatuses()) != 3 || list.GetStatuses()[plane].GetStatus() != serving {
		t.Errorf("listed: %v, %v", list, err)
	}
}
