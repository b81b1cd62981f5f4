package raftlink

import (
	"slices"

	"github.com/hashicorp/raft"
)

// Voters returns the ids of the voters in the newest configuration.
func Voters(r *raft.Raft) []string { return members(r, raft.Voter) }

// Standbys returns the ids of the members without a vote in the newest configuration.
func Standbys(r *raft.Raft) []string { return members(r, raft.Nonvoter) }

// VotersIn returns the ids of the voters in a configuration.
func VotersIn(c raft.Configuration) []string { return membersIn(c, raft.Voter) }

func members(r *raft.Raft, suffrage raft.ServerSuffrage) []string {
	f := r.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return membersIn(f.Configuration(), suffrage)
}

func membersIn(c raft.Configuration, suffrage raft.ServerSuffrage) (ids []string) {
	for _, s := range c.Servers {
		if s.Suffrage == suffrage {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// RecordedAddr returns the address of a node for Raft's configuration.
//
// A member keeps its address: Raft dials the one from gossip anyway, and has a data race when it
// changes. Raft also refuses empty addresses and duplicates. A member that has moved, or whose host
// was installed again, may still have the address of a new node.
func RecordedAddr(members []raft.Server, nodeID, addr string) raft.ServerAddress {
	if n := slices.IndexFunc(members, func(m raft.Server) bool { return string(m.ID) == nodeID }); n >= 0 {
		return members[n].Address
	}
	if addr == "" || slices.ContainsFunc(members, func(m raft.Server) bool { return string(m.Address) == addr }) {
		return raft.ServerAddress(nodeID + idEnd + addr) // nodes of the first release can't dial it, but they ask gossip first
	}
	return raft.ServerAddress(addr)
}
