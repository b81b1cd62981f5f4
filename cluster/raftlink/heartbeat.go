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

// answerHeartbeat passes a heartbeat to Raft's main loop. A follower doesn't wait for that loop,
// which may be in a write, or begin one for a new term. A leader that needs a node with a slow disk
// would lose its lease meanwhile. The answer only says that this node is in no later term.
func (t *Transport) answerHeartbeat(rpc raft.RPC) {
	if err := t.senderMayLead(rpc.Command); err != nil {
		rpc.Respond(nil, err)
		return
	}
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || !t.member.wouldFollow(req.Term) {
		select {
		case t.checked <- rpc:
		case <-t.done:
		}
		return
	}
	select {
	case t.checked <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}:
	default: // the loop gets a later one
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.member.NodeID)}
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: header, Term: req.Term, Success: true}, nil)
}

// wouldFollow reports whether this node is a follower in a term, or in an earlier one.
func (m Member) wouldFollow(term uint64) bool {
	r := m.running()
	return r != nil && r.State() == raft.Follower && r.CurrentTerm() <= term
}
