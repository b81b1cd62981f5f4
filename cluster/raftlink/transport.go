package raftlink

import (
	"cmp"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// Transport is Raft's network transport without the requests on which Raft panics. Raft stores log
// entries before it decodes them, so a single bad one would also end every later start.
//
// It also keeps a node out of elections (abstain.go), waits for absent followers (absent.go), skips
// snapshots that would take a node back (known.go), and passes heartbeats on in order
// (heartbeat.go). It makes a leader step down whose entries don't arrive (stuck.go), and keeps a
// sick node from leading (barred.go).
type Transport struct {
	*raft.NetworkTransport

	member  Member
	beats   beats
	stuck   stuckWatch
	checked chan raft.RPC // unbuffered: Raft's
	done    chan struct{}
	work    sync.WaitGroup
	end     sync.Once
}

// Member describes the node that uses a transport.
type Member struct {
	NodeID string
	// Abstains reports whether the node must neither vote nor stand for election. nil for never.
	Abstains func() bool
	// Barred reports whether a node, which may be this one, must not lead. nil for never.
	Barred func(nodeID string) bool
	// Raft returns the node's Raft, or nil before it runs. nil for never.
	Raft func() *raft.Raft
	// Done is closed before Raft is shut down.
	Done <-chan struct{}
	// Stuck is called when the node steps down because it can't replicate. It may be nil.
	Stuck func()
}

func (m Member) running() *raft.Raft {
	if m.Raft == nil {
		return nil
	}
	return m.Raft()
}

// NewTransport returns a transport that serves until it is closed.
func NewTransport(cfg *raft.NetworkTransportConfig, member Member) *Transport {
	cfg.MaxPool = pooled
	// Raft's pipeline sends one batch for each wakeup, so the rest of a burst waits for the commit
	// timeout. It can also block forever after a failed request.
	cfg.MaxRPCsInFlight = 1
	t := &Transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(cfg),
		member:           member, checked: make(chan raft.RPC), done: make(chan struct{}),
	}
	t.stuck.timeout = cfg.Timeout
	t.work.Go(t.check)
	return t
}

// Consumer returns the channel from which Raft receives the requests of its peers.
func (t *Transport) Consumer() <-chan raft.RPC { return t.checked }

// Close stops the transport. A second call does nothing.
func (t *Transport) Close() error {
	t.end.Do(func() { close(t.done) })
	t.work.Wait()
	return t.NetworkTransport.Close()
}

// check passes requests on to Raft, or rejects them.
func (t *Transport) check() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if err := cmp.Or(flaw(rpc.Command), t.mayTakePart(rpc.Command), t.senderMayLead(rpc.Command)); err != nil {
				rpc.Respond(nil, fmt.Errorf("rejected %T: %w", rpc.Command, err))
				continue
			}
			if t.skipKnown(rpc) {
				continue
			}
			limitCommit(rpc.Command)
			select {
			case t.checked <- rpc:
			case <-t.done:
				return
			}
		case <-t.done:
			return
		}
	}
}

// limitCommit lets a request commit only the entries that it proves to be the leader's. Raft
// commits up to the end of the follower's log. A former leader may have entries there that were
// never committed, and that the next request would replace.
func limitCommit(request any) {
	if r, ok := request.(*raft.AppendEntriesRequest); ok {
		r.LeaderCommitIndex = min(r.LeaderCommitIndex, r.PrevLogEntry+uint64(len(r.Entries)))
	}
}

// flaw returns an error if Raft would panic on a request, now or when it applies its entries.
func flaw(request any) error {
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		for _, entry := range r.Entries {
			if err := flawOfEntry(entry); err != nil {
				return err
			}
		}
	case *raft.InstallSnapshotRequest:
		if err := flawOfConfiguration(r.Configuration); err != nil {
			return fmt.Errorf("snapshot at index %d: %w", r.LastLogIndex, err)
		}
	}
	return nil
}

func flawOfEntry(entry *raft.Log) error {
	if entry == nil {
		return errors.New("an entry is missing")
	}
	switch entry.Type {
	case raft.LogCommand, raft.LogNoop, raft.LogBarrier:
		return nil
	case raft.LogConfiguration:
		if err := flawOfConfiguration(entry.Data); err != nil {
			return fmt.Errorf("entry %d: %w", entry.Index, err)
		}
		return nil
	default: // includes the types of Raft's first protocol, which no node sends
		return fmt.Errorf("entry %d has type %d, which is unknown", entry.Index, entry.Type)
	}
}

// flawOfConfiguration decodes a configuration as Raft does, which panics if that fails.
func flawOfConfiguration(raw []byte) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("its configuration can't be decoded: %v", cause)
		}
	}()
	raft.DecodeConfiguration(raw)
	return nil
}
