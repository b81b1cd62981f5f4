package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// RaftState describes this node's Raft, as seen by itself.
type RaftState struct {
	Quorum                    Quorum
	Leads                     bool
	Term                      uint64
	LastIndex, LastTerm       uint64 // of the newest entry; 0 without a log and snapshot
	CommitIndex, AppliedIndex uint64
	VoterIDs                  []string // from the newest configuration that this node has
}

// RaftState returns the state of this node's Raft.
func (c *Cluster) RaftState() RaftState {
	s := c.seats.current()
	stats := s.raft.Stats()
	number := func(key string) uint64 {
		n, err := strconv.ParseUint(stats[key], 10, 64)
		if err != nil {
			return 0 // the key is missing
		}
		return n
	}
	return RaftState{
		Quorum: s.quorum, Leads: c.overview.leadership().Self, Term: s.raft.CurrentTerm(),
		LastIndex: s.raft.LastIndex(), LastTerm: max(number("last_log_term"), number("last_snapshot_term")),
		CommitIndex: s.raft.CommitIndex(), AppliedIndex: s.raft.AppliedIndex(), VoterIDs: c.seats.configuredVoters(),
	}
}

// LastKnown returns the nodes in the metadata up to the last entry on this node's disk, committed
// or not. After a restart without a leader, Raft itself knows only the latest snapshot.
func (c *Cluster) LastKnown() ([]*pb.Node, error) {
	fsm, _, _, err := replay(c.seats.current().stores)
	if err != nil {
		return nil, err
	}
	return fsm.Nodes(), nil
}

// RaftStats returns Raft's own statistics, for display.
func (c *Cluster) RaftStats() map[string]string { return c.seats.raft().Stats() }

// FoundQuorum makes this node the only voter of a new quorum. As its leader, it then adds further
// voters. The new quorum starts from everything in this node's log, committed or not, because that
// may include writes that the lost voters had acknowledged. The rest of the node keeps running. The
// cluster won't wait for the nodes in givenUp to return. The metadata gets the settings for that
// quorum.
//
// The new quorum is prepared in its own directory and takes effect when one small file is written.
// If the node dies before that, it still belongs to the old quorum, and the call can be repeated.
func (c *Cluster) FoundQuorum(givenUp []string, settings func(Quorum) map[string]string) error {
	return c.seats.foundQuorum(givenUp, settings)
}

// foundQuorum implements [Cluster.FoundQuorum].
func (k *seatKeeper) foundQuorum(givenUp []string, settings func(Quorum) map[string]string) error {
	k.switching.Lock()
	defer k.switching.Unlock()
	old := k.current()
	if _, leader := old.raft.LeaderWithID(); k.closed || old.shut() || leader != "" {
		return fmt.Errorf("the quorum still has a leader (%q), or this node is shutting down", leader)
	}
	q := Quorum{Generation: k.roster.nextGeneration(), Founder: k.cfg.NodeID}
	k.cfg.Log.Warn("founding a new quorum on request", "generation", q.Generation, "given_up", givenUp)
	err := old.copy.Stop()
	if err == nil {
		err = k.prepare(q, old, givenUp, settings(q))
	}
	if err == nil {
		err = writeQuorum(k.cfg.DataDir, q)
	}
	err = errors.Join(err, old.bolt.Close())
	if err != nil {
		k.fsm.Reset() // the log is replayed from the start
		return errors.Join(fmt.Errorf("found a new quorum: %w; nothing was changed", err), k.sit(old.quorum))
	}
	k.roster.setNewest(q) // no way back from here: if sit fails, followQuorum retries
	defer k.changes.wake()
	if err := k.sit(q); err != nil {
		return fmt.Errorf("the new quorum was founded, but its log could not be opened yet: %w; the node keeps retrying", err)
	}
	return nil
}

// prepare writes the initial state of a new quorum: a snapshot with this node as the only voter,
// and a term higher than any known one.
func (k *seatKeeper) prepare(q Quorum, old *seat, givenUp []string, settings map[string]string) error {
	fsm, index, term, err := replay(old.stores)
	if err != nil {
		return err
	}
	if fsm.ClusterID() == "" { // this node never had the metadata
		found := &pb.FoundCluster{ClusterId: k.id.get()}
		if err := command(fsm, &pb.Command{Op: &pb.Command_FoundCluster{FoundCluster: found}}); err != nil {
			return err
		}
	}
	for _, id := range givenUp {
		if _, known := fsm.Node(id); !known {
			continue
		}
		if err := command(fsm, &pb.Command{Op: &pb.Command_GiveUpNode{GiveUpNode: &pb.GiveUpNode{NodeId: id}}}); err != nil {
			return err
		}
	}
	edits := map[string]string{raftfsm.SettingLeastVoters: ""}
	maps.Copy(edits, settings)
	for key, value := range edits {
		if err := command(fsm, raftfsm.PutSetting(key, value)); err != nil {
			return err
		}
	}
	told, _ := k.roster.hinted()
	known := max(term, old.raft.CurrentTerm(), told.Term)
	dir := q.dir(k.cfg.DataDir)
	if err := os.RemoveAll(dir); err != nil { // left over from an interrupted attempt
		return err
	}
	s, err := k.openStores(dir)
	if err != nil {
		return err
	}
	err = k.writeFirst(s, fsm, max(index, 1), max(term, 1))
	if err == nil {
		err = s.bolt.SetUint64([]byte("CurrentTerm"), q.firstTerm(known)) // Raft's own key
	}
	return errors.Join(err, s.bolt.Close(), atomicfile.SyncPath(k.cfg.DataDir))
}

func (k *seatKeeper) writeFirst(s stores, fsm *raftfsm.FSM, index, term uint64) error {
	alone := raft.Configuration{Servers: []raft.Server{{
		ID: raft.ServerID(k.cfg.NodeID), Address: raft.ServerAddress(k.cfg.rpcAddr()), Suffrage: raft.Voter,
	}}}
	_, addresses := raft.NewInmemTransport(raft.ServerAddress(k.cfg.rpcAddr())) // only encodes addresses here
	sink, err := s.snapshots.Create(raft.SnapshotVersionMax, index, term, alone, 1, addresses)
	if err != nil {
		return err
	}
	snapshot, err := fsm.Snapshot()
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return snapshot.Persist(sink) // closes the sink
}

// replay returns the state of everything that Raft has on disk, up to the last entry.
func replay(s stores) (fsm *raftfsm.FSM, index, term uint64, err error) {
	fsm = raftfsm.New()
	all, err := s.snapshots.List()
	if err != nil {
		return nil, 0, 0, fmt.Errorf("list the snapshots: %w", err)
	}
	var damaged error
	for _, meta := range all { // newest first
		_, source, err := s.snapshots.Open(meta.ID)
		if err == nil {
			err = fsm.Restore(source)
		}
		if err == nil {
			index, term, damaged = meta.Index, meta.Term, nil
			break
		}
		damaged = errors.Join(damaged, err)
	}
	if damaged != nil {
		return nil, 0, 0, fmt.Errorf("no snapshot can be read: %w", damaged)
	}
	last, err := s.bolt.LastIndex()
	if err != nil {
		return nil, 0, 0, fmt.Errorf("read the log: %w", err)
	}
	for next := index + 1; next <= last; next++ {
		entry := &raft.Log{}
		if err := s.bolt.GetLog(next, entry); err != nil {
			return nil, 0, 0, fmt.Errorf("read entry %d of the log: %w", next, err)
		}
		if entry.Type == raft.LogCommand {
			fsm.Apply(entry) // an entry that is rejected now was rejected before
		}
		index, term = entry.Index, entry.Term
	}
	return fsm, index, term, nil
}

// command applies a command to an FSM outside of Raft.
func command(fsm *raftfsm.FSM, cmd *pb.Command) error {
	entry, err := encode(cmd)
	if err != nil {
		return err
	}
	if refused, ok := fsm.Apply(&raft.Log{Data: entry}).(error); ok {
		return refused
	}
	return nil
}

// RemoveVoter removes a voter. Only the leader can do that.
func (c *Cluster) RemoveVoter(ctx context.Context, nodeID string) error {
	s := c.seats.current()
	return s.copy.Wait(ctx, s.raft.RemoveServer(raft.ServerID(nodeID), 0, enqueueTimeout))
}
