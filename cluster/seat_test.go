package cluster

import (
	"bytes"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/wasmatrix/wasmatrix/cluster/raftlink"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// rogue returns a Raft transport of a process that is not a member.
func rogue(t *testing.T) *raft.NetworkTransport {
	t.Helper()
	addr := hostPort(host(t))
	port, err := rpc.Listen(addr, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	trans := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: raftlink.NewGate(port.RaftStream(addr), raftlink.Founding{}, slog.New(slog.DiscardHandler)), Timeout: patience,
	})
	t.Cleanup(func() {
		_ = trans.Close()
		_ = port.Close()
	})
	return trans
}

// Raft stores an entry before it decodes it, and panics if that fails, also at every later start.
func TestVoterSurvivesRaftRequestsThatDoNotDecode(t *testing.T) {
	t.Parallel()
	n := founded(t, 1)[0]
	from := rogue(t)
	id, addr := raft.ServerID(n.cfg.NodeID), raft.ServerAddress(n.cfg.rpcAddr())
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(uuid.NewString()), Addr: []byte("127.0.0.1:1")}
	for _, entry := range []raft.Log{
		{Type: raft.LogConfiguration, Data: []byte("?")},
		{Type: raft.LogConfiguration},
		{Type: raft.LogAddPeerDeprecated, Data: []byte("?")},
		{Type: 200},
	} {
		state := n.RaftState()
		entry.Index, entry.Term = state.LastIndex+1, state.Term
		err := from.AppendEntries(id, addr, &raft.AppendEntriesRequest{
			RPCHeader: header, Term: state.Term, PrevLogEntry: state.LastIndex, PrevLogTerm: state.LastTerm,
			Entries: []*raft.Log{&entry}, LeaderCommitIndex: entry.Index,
		}, &raft.AppendEntriesResponse{})
		if err == nil {
			t.Errorf("the node accepted %+v", entry)
		}
	}
	state := n.RaftState()
	if err := from.InstallSnapshot(id, addr, &raft.InstallSnapshotRequest{
		RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: state.Term,
		LastLogIndex: state.LastIndex + 1, LastLogTerm: state.Term, Configuration: []byte("?"),
	}, &raft.InstallSnapshotResponse{}, &bytes.Buffer{}); err == nil {
		t.Error("the node accepted a snapshot")
	}
	waitLeads(t, n)
	n.kill()
	waitLeads(t, start(t, again(t, n.cfg)))
}

// Raft stores the first term, and then the first entry. A node that died in between took the term
// for a cluster, and waited for its leader forever.
func TestInterruptedFoundingIsRepeated(t *testing.T) {
	t.Parallel()
	cfg := config(t, "n1")
	store, err := raftlink.Open(raftboltdb.Options{Path: filepath.Join(cfg.DataDir, logFile)})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(store.SetUint64([]byte("CurrentTerm"), 1), store.Close()); err != nil {
		t.Fatal(err)
	}
	waitLeads(t, start(t, cfg))
}
