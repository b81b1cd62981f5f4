package raftlink

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"
)

// Raft panics if it can't decode a configuration, so it must never get one that is flawed.
func FuzzConfiguration(f *testing.F) {
	f.Add(raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "127.0.0.1:1"}}}))
	f.Add([]byte(nil))
	f.Fuzz(func(t *testing.T, raw []byte) {
		entry := &raft.Log{Type: raft.LogConfiguration, Data: raw}
		if flaw(&raft.AppendEntriesRequest{Entries: []*raft.Log{entry}}) == nil {
			raft.DecodeConfiguration(raw)
		}
	})
}

// A host with a new disk answers at the address of its former node, but lacks that node's entries.
func TestOnlyTheRightNodeAcknowledgesAndOnlyWhatItCanDecode(t *testing.T) {
	leader, at := agreeing(t, "a", false), agreeing(t, "b", false).LocalAddr()
	done := make(chan struct{})
	close(done)
	leader.member.Done = done // a failed request doesn't wait for a heartbeat
	members := raft.EncodeConfiguration(raft.Configuration{})
	entry := &raft.Log{Type: raft.LogConfiguration, Data: members}
	for name, c := range map[string]struct {
		to      raft.ServerID
		entry   *raft.Log
		members []byte
	}{
		"right":        {"b", entry, members},
		"another node": {"c", entry, members},
		"garbage":      {"b", &raft.Log{Type: raft.LogConfiguration, Data: []byte("?")}, []byte("?")},
		"nothing":      {"b", nil, nil},
	} {
		entries := &raft.AppendEntriesRequest{RPCHeader: fromLeader, Entries: []*raft.Log{c.entry}}
		appended := leader.AppendEntries(c.to, at, entries, &raft.AppendEntriesResponse{})
		snapshot := &raft.InstallSnapshotRequest{RPCHeader: fromLeader, Configuration: c.members}
		installed := leader.InstallSnapshot(c.to, at, snapshot, &raft.InstallSnapshotResponse{}, &bytes.Buffer{})
		if want := name == "right"; (appended == nil) != want || (installed == nil) != want {
			t.Errorf("%s: the entry gives %v, and the snapshot %v", name, appended, installed)
		}
	}
}
