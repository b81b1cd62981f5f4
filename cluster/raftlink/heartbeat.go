package raftlink

import "github.com/hashicorp/raft"

// Raft handles heartbeats beside its main loop, so that a slow disk doesn't delay them. But one
// from a new leader then raises the term while the former leader is still in its loop. That one may
// append an entry with the new term, which can't be told from the new leader's, and the copies
// differ for good. So only the main loop may change Raft's state.

// SetHeartbeatHandler implements [raft.Transport]. It ignores Raft's handler.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(t.answerHeartbeat)
}

// answerHeartbeat passes a heartbeat to Raft's main loop. If that is busy, and this node follows in
// the same term, the heartbeat would change nothing, and is answered here.
func (t *Transport) answerHeartbeat(rpc raft.RPC) {
	if err := t.senderMayLead(rpc.Command); err != nil {
		rpc.Respond(nil, err)
		return
	}
	select {
	case t.checked <- rpc:
		return
	default:
	}
	if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && t.member.follows(req.Term) {
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.member.NodeID)}
		rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: header, Term: req.Term, Success: true}, nil)
		return
	}
	select {
	case t.checked <- rpc:
	case <-t.done:
	}
}

func (m Member) follows(term uint64) bool {
	r := m.running()
	return r != nil && r.State() == raft.Follower && r.CurrentTerm() == term
}
