package raftlink

import (
	"io"

	"github.com/hashicorp/raft"
)

// A snapshot may arrive when the follower has its entries already: it was delayed, or the leader
// missed an answer. Raft installs it anyway. It then goes back to that state, and deletes later
// entries that it has acknowledged, but still believes that it has them, and panics.

// skipKnown answers a request to install a snapshot whose entries this node has. It reports whether
// it did.
func (t *Transport) skipKnown(rpc raft.RPC) bool {
	req, ok := rpc.Command.(*raft.InstallSnapshotRequest)
	if !ok || req.LastLogIndex == 0 {
		return false
	}
	// Raft answers this after all earlier requests, and succeeds if its log has that entry.
	answered := make(chan raft.RPCResponse, 1)
	probe := raft.RPC{RespChan: answered, Command: &raft.AppendEntriesRequest{
		RPCHeader: req.RPCHeader, Term: req.Term, PrevLogEntry: req.LastLogIndex, PrevLogTerm: req.LastLogTerm,
	}}
	select {
	case t.checked <- probe:
	case <-t.done:
		return false
	}
	var resp *raft.AppendEntriesResponse
	select {
	case r := <-answered:
		resp, _ = r.Response.(*raft.AppendEntriesResponse)
	case <-t.done:
	}
	if resp == nil || resp.Term != req.Term || !resp.Success && t.member.applied() < req.LastLogIndex {
		return false
	}
	_, err := io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: resp.RPCHeader, Term: resp.Term, Success: err == nil}, err)
	return true
}

func (m Member) applied() uint64 {
	if r := m.running(); r != nil {
		return r.AppliedIndex()
	}
	return 0
}
