package raftcopy

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// pair returns the seats of the only voter a, which leads, and of node b, which is no member yet.
// Raft's timeouts take an hour, so their roles don't change.
func pair(t *testing.T, ofLeader raft.FSM) (a, b *Seat) {
	t.Helper()
	log, addrs := slog.New(slog.DiscardHandler), map[string]string{}
	timing := Timing{
		Heartbeat: time.Hour, Election: time.Hour, Lease: time.Hour, LeaderPace: time.Hour, DiskHang: time.Hour,
		Commit: 5 * time.Millisecond, Request: time.Minute,
	}
	start := func(id string, state raft.FSM) *Seat {
		port, err := rpc.Listen("127.0.0.1:0", nil, log)
		must(t, err)
		served := make(chan error, 1)
		go func() { served <- port.Run(t.Context()) }()
		addrs[id] = port.Addr().String()
		g, stream := guardIn(t, disktest.WithoutSyncs(t)), port.RaftStream(addrs[id])
		g.cfg.NodeID, g.cfg.AskTimeout = id, time.Minute
		s, err := g.Start(Parts{
			Timing: timing, Config: timing.RaftConfig(id, raftlink.LineLog{Log: log}), Log: log,
			Store: raft.NewInmemStore(), Snapshots: raft.NewInmemSnapshotStore(), State: state,
			Stream: stream, Gate: raftlink.NewGate(stream, raftlink.Founding{}, log),
			Addr: func(id string) string { return addrs[id] },
		})
		must(t, err)
		t.Cleanup(func() { must(t, errors.Join(s.Stop(), <-served, port.Close())) })
		return s
	}
	a, b = start("a", ofLeader), start("b", stateless{})
	alone := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: a.transport.LocalAddr()}}}
	must(t, a.Raft.BootstrapCluster(alone).Error())
	must(t, a.Reconfigure(func(rc *raft.ReloadableConfig) { rc.HeartbeatTimeout++; rc.ElectionTimeout++ }))
	a.KeepPace() // Raft stands for election when its timeout shrinks
	<-a.Raft.LeaderCh()
	must(t, a.Raft.Barrier(0).Error())
	return a, b
}

// promote makes b a voter, and returns when it has the log.
func promote(t *testing.T, a, b *Seat) {
	t.Helper()
	must(t, a.Raft.AddVoter("b", b.transport.LocalAddr(), 0, 0).Error())
	must(t, a.Raft.Barrier(0).Error())
}
