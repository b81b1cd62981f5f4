package raftlink

import (
	"errors"

	"github.com/hashicorp/raft"
)

// A sick leader may be unable to hand its leadership over, and still send enough heartbeats to keep
// it. So the other voters refuse its requests, and elect one of themselves. To Raft, that looks
// like a broken link, which is always safe. The node still follows their leader.

var errBarred = errors.New("the node is set aside, and must not lead")

// mayLead returns an error if a node is barred from the leadership.
func (t *Transport) mayLead(nodeID string) error {
	if t.member.Barred != nil && t.member.Barred(nodeID) {
		return errBarred
	}
	return nil
}

// senderMayLead returns an error if a barred node leads or asks for votes.
func (t *Transport) senderMayLead(request any) error {
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		return t.mayLead(string(r.ID))
	case *raft.RequestPreVoteRequest:
		return t.mayLead(string(r.ID))
	case *raft.RequestVoteRequest:
		return t.mayLead(string(r.ID))
	}
	return nil
}
