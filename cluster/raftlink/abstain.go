package raftlink

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// ErrAbstains is the answer of a node that must stay out of an election.
var ErrAbstains = errors.New("the node has lost log entries, and takes no part in elections until it has caught up")

// mayTakePart returns an error if a request belongs to an election, and this node abstains.
func (t *Transport) mayTakePart(request any) error {
	switch request.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
		if t.member.Abstains != nil && t.member.Abstains() {
			return ErrAbstains
		}
	}
	return nil
}

// RequestPreVote implements [raft.WithPreVote].
func (t *Transport) RequestPreVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if err := cmp.Or(t.mayTakePart(req), t.stuck.mayStand(), t.mayLead(t.member.NodeID)); err != nil {
		return err
	}
	if err := t.NetworkTransport.RequestPreVote(id, target, req, resp); err != nil {
		return err
	}
	return answeredBy(id, resp.RPCHeader)
}

// RequestVote implements [raft.Transport].
func (t *Transport) RequestVote(
	id raft.ServerID, target raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	if err := t.mayTakePart(req); err != nil {
		return err
	}
	err := t.NetworkTransport.RequestVote(id, target, req, resp)
	// The pool may hold connections from before the voter's restart. In other elections, the
	// pre-votes have found them.
	for tries := 0; err != nil && req.LeadershipTransfer && !isTimeout(err) && tries < pooled; tries++ {
		err = t.NetworkTransport.RequestVote(id, target, req, resp)
	}
	if err != nil {
		return err
	}
	return answeredBy(id, resp.RPCHeader)
}

// answeredBy returns an error if an answer comes from another node. Without TLS, nothing else keeps
// a host with a new disk from voting in the name of its former node.
func answeredBy(id raft.ServerID, answer raft.RPCHeader) error {
	if len(answer.ID) > 0 && string(answer.ID) != string(id) {
		return fmt.Errorf("node %s answers instead of node %s", answer.ID, id)
	}
	return nil
}
