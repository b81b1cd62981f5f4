package web

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// busyCluster returns a cluster with data for every view.
func busyCluster(instances int) *plainCluster {
	c := &plainCluster{
		members: []*pb.Member{
			{
				NodeId:               "id-a",
				Name:                 "a",
				GossipAddr:           "10.0.0.1:7400",
				RpcAddr:              "10.0.0.1:7401",
				HttpAddr:             "10.0.0.1:7402",
				Role:                 "leader",
				State:                "alive",
				Instances:            5,
				Labels:               map[string]string{"zone": "north", "disk": "ssd"},
				Version:              "test",
				CommittedMemoryBytes: 320 << 20,
			},
			{NodeId: "id-b", Name: "b", Role: "voter", State: "suspect", Version: "test"},
			{NodeId: "id-c", Name: "c", Role: "agent", State: "dead", Version: "test"},
		},
		databases: someDatabases(),
		routes: []*pb.RouteStatus{{
			Route: &pb.HTTPRoute{Path: "/shop"}, Name: "shop", Instances: 3,
			Requests: &pb.CallRates{CallsPerSecond: 120, ErrorsPerSecond: 2, LatencyP50: durationpb.New(time.Millisecond)},
			Certificates: []*pb.HostCertificate{
				{Host: "example.com", State: "valid", ExpiresAt: timestamppb.New(noon), RenewAt: timestamppb.New(noon)},
				{
					Host: "shop.example.com", State: "failed", Reason: "port_closed", RetryAt: timestamppb.New(noon),
					Error: "Port 80 of shop.example.com is closed. The authority says: Fetching " +
						"http://shop.example.com/.well-known/acme-challenge/" + strings.Repeat("x", 43) + ": Timeout during connect.",
				},
			},
		}},
		providers: []*pb.ProviderStatus{
			{
				Provider: &pb.Provider{
					ProviderId:   "kv",
					ProviderType: "kv",
					Config:       map[string]string{"backend": "raft:"},
					State:        pb.ProviderState_PROVIDER_STATE_RUNNING,
				},
				Nodes: []string{"a", "b"},
			},
			{
				Provider: &pb.Provider{
					ProviderId:   "cache",
					ProviderType: "kv",
					Config:       map[string]string{"backend": "redis://10.0.0.9", "prefix": "x"},
					State:        pb.ProviderState_PROVIDER_STATE_FAILING,
					Constraints:  map[string]string{"disk": "ssd"},
				},
				Failures: map[string]string{"a": "dial 10.0.0.9:6379: connection refused"},
			},
		},
	}
	c.history = quarterOfAnHour(time.Now(), 100)
	c.members[0].Limits, c.members[0].Vitals = &pb.NodeLimits{MaxInstances: 100, MaxMemoryBytes: 330 << 20, MaxCpuMillicores: 2000},
		&pb.NodeVitals{CpuUsedCores: 1.5, CpuCores: 2, ResidentBytes: 200 << 20, GuestCpuUsedCores: 1.25, GuestMemoryBytes: 150 << 20,
			MemoryBudget: &pb.MemoryBudget{
				Limit: 800 << 20, Purposes: map[string]int64{"guests": 150 << 20}, Apps: map[string]int64{"shop": 150 << 20},
			}}
	names := []string{"web", "worker", "import", "mail"}
	for n := range instances {
		name := names[n%len(names)]
		one := &pb.Instance{
			InstanceId: fmt.Sprintf(
				"01a2-%06d",
				n,
			),
			NodeId:     "id-a",
			NodeName:   "a",
			Status:     pb.InstanceStatus_INSTANCE_STATUS_RUNNING,
			Generation: 1,
			Spec: &pb.InstanceSpec{
				Name: name + "-" + strconv.Itoa(
					n,
				),
				ModuleHash:       "sha256:" + strings.Repeat("ab", 32),
				Args:             []string{"serve", "--slow"},
				MemoryLimitBytes: 64 << 20,
				RestartPolicy:    &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_ALWAYS, Backoff: durationpb.New(time.Second)},
			},
			Grants: []*pb.Grant{{CapabilityId: "kv", ProviderType: "kv", Permissions: []string{"kv:read", "kv:write"}}},
			CreatedAt: timestamppb.New(
				noon.Add(time.Duration(n) * time.Second),
			),
			StartedAt: timestamppb.New(time.Now().Add(-time.Duration(n) * time.Second)),
			Restarts:  uint32(n % 7),
			Usage: &pb.Usage{
				CpuTime: durationpb.New(
					time.Duration(1234*n) * time.Second,
				),
				Fuel:            uint64(n) * 123_456_789_012_345,
				CpuUsedCores:    1 / float64(n+1),
				MemoryBytes:     uint64(n%64)<<20 + 345_678,
				MemoryPeakBytes: 63<<20 + 345_678,
			},
		}
		one.Spec.Fuel, one.Spec.CpuMillicores, one.Spec.CpuHard = math.MaxUint64, 250, true
		if n%50 == 3 {
			one.Status, one.ExitCode, one.LastError = pb.InstanceStatus_INSTANCE_STATUS_CRASHED, proto.Int32(3), "exit code 3"
		}
		c.instances = append(c.instances, one)
		c.events = append(c.events, &pb.Event{
			EventId: "id-a/1/" + strconv.Itoa(
				n+1,
			),
			Time:       one.GetStartedAt(),
			Type:       "instance.started",
			NodeId:     "id-a",
			InstanceId: one.GetInstanceId(),
			Name:       one.GetSpec().GetName(),
		})
	}
	return c
}

// quarterOfAnHour returns a plausible history with the given number of samples.
func quarterOfAnHour(now time.Time, samples int) *pb.GetHistoryResponse {
	dice := rand.New(rand.NewPCG(3, 3))
	h := &pb.GetHistoryResponse{Period: durationpb.New(5 * time.Second), Window: durationpb.New(15 * time.Minute)}
	running, load := uint32(11), 90.0
	for n := range samples {
		one := &pb.HistorySample{
			Time: timestamppb.New(now.Add(-time.Duration(samples-n) * 5 * time.Second)), Span: durationpb.New(5 * time.Second),
			Instances: map[string]uint32{}, Calls: &pb.CallRates{},
		}
		switch n {
		case 40, 90:
			running++
			one.StartsPerSecond = 0.2
		case 96, 112, 140, 174:
			one.CrashesPerSecond = 0.2
			one.Instances["restarting"] = 1
		case 97, 113, 142:
			one.StartsPerSecond = 0.2
		case 178, 179:
			one.Instances["restarting"] = 1
		}
		one.Instances["running"] = running
		load = max(20, load+12*(dice.Float64()-0.47))
		one.GuestCpuUsedCores = load / 40
		one.Calls.CallsPerSecond = load + 15*dice.Float64()
		if n > 108 && n < 116 {
			one.Calls.ErrorsPerSecond = 6 * dice.Float64()
		}
		one.Calls.LatencyP50 = durationpb.New(time.Duration(380+dice.IntN(60)) * time.Microsecond)
		one.Calls.LatencyP99 = durationpb.New(time.Duration(1500+dice.IntN(900)) * time.Microsecond)
		h.Samples = append(h.Samples, one)
	}
	return h
}

// crash marks the first instance as crashed and adds the event.
func (c *plainCluster) crash(words string) {
	one := proto.Clone(c.all()[0]).(*pb.Instance)
	one.Status, one.LastError, one.ExitCode = pb.InstanceStatus_INSTANCE_STATUS_CRASHED, words, proto.Int32(9)
	c.replace(one)
	_, _, _, _ = c.state()
	c.happen(&pb.Event{
		EventId: "id-a/1/" + strconv.Itoa(len(c.events)+1), Time: timestamppb.Now(), Type: "instance.crashed", NodeId: "id-a",
		InstanceId: one.GetInstanceId(), Name: one.GetSpec().GetName(), Details: map[string]string{"error": words},
	})
}
