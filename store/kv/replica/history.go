package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

// past writes the history of a replica: for each write, what its key was before. Each replica
// derives the same records from the log.
type past struct {
	cfg   history.Config
	holed chan struct{}
	// newestSnapshot returns its index, or 0 if there is none.
	newestSnapshot func() (uint64, error)

	log     atomic.Pointer[history.Log] // nil until the state has read its snapshot
	applied atomic.Uint64               // the last command
	changes []*pb.DatabaseChange        // of the command that is being applied
}

// begin opens the history, unless Raft will restore a snapshot first.
func (p *past) begin(cfg history.Config, newestSnapshot func() (uint64, error)) error {
	p.cfg, p.holed, p.newestSnapshot = cfg, make(chan struct{}, 1), newestSnapshot
	p.cfg.Holed = func() { wake.Up(p.holed) }
	index, err := newestSnapshot()
	if err == nil && index == 0 {
		p.open(0, 0)
	}
	return err
}

// open continues the history after a command with a time.
func (p *past) open(applied uint64, clock int64) {
	p.close()
	p.applied.Store(applied)
	p.log.Store(history.Open(p.cfg, applied, time.Unix(0, clock)))
	wake.Up(p.holed)
}

func (p *past) close() {
	if l := p.log.Load(); l != nil {
		l.Close()
	}
}

// note remembers what a key was before the current command; the zero record if it didn't exist.
func (p *past) note(at scope, key string, before record) {
	delta := make([]byte, 0, 3*binary.MaxVarintLen64+len(key)+len(before.Value))
	delta = append(binary.AppendUvarint(delta, uint64(len(key))), key...)
	delta = binary.AppendVarint(binary.AppendUvarint(delta, before.Revision), before.Expires)
	p.changes = append(p.changes, &pb.DatabaseChange{
		ProviderId: at.provider, Name: at.bucket, Delta: append(delta, before.Value...),
	})
}

// record adds the noted changes to the history.
func (p *past) record(index uint64, now int64) {
	for _, c := range p.changes {
		c.Index, c.Time = index, now
	}
	p.log.Load().Append(p.changes...)
	clear(p.changes)
	p.changes = p.changes[:0]
	p.applied.Store(index)
}

// keyBefore returns what a key was before a change. It returns [history.ErrHole] if that was
// erased.
func keyBefore(c *pb.DatabaseChange) (Key, error) {
	r := fields{rest: c.GetDelta()}
	k := Key{Provider: c.GetProviderId(), Bucket: c.GetName(), Name: r.text(capability.MaxKey)}
	k.Revision, k.Expires = r.uvarint(math.MaxUint64), r.varint()
	if k.Value = r.rest; r.damaged {
		return k, history.ErrHole
	}
	return k, nil
}

// History returns this node's history, or nil if it has no copy of the keys.
func (g *Group) History() *history.Log {
	if s := g.Current(); s != nil {
		return s.State.past.log.Load()
	}
	return nil
}

// askHistory begins the request for a segment, and a good response. The hole follows.
const askHistory = 'h'

func (g *Group) keeper(s *seat) history.Keeper {
	return history.Keeper{
		Of: "the keys", Log: s.State.past.log.Load, Holed: s.State.past.holed, Peers: func() ([]string, error) { return g.Others(s) },
		Fetch: func(ctx context.Context, peer string, hole history.Range) ([]byte, error) {
			response, err := g.Call(ctx, s, peer, binary.AppendUvarint(binary.AppendUvarint([]byte{askHistory}, hole.After), hole.Last))
			switch {
			case err != nil || len(response) == 0:
				return nil, err
			case response[0] != askHistory:
				return nil, errors.New(string(response[1:]))
			}
			return response[1:], nil
		},
	}
}

// tellHistory answers the request for a segment.
func tellHistory(s *seat, request []byte) []byte {
	r, p := fields{rest: request[1:]}, &s.State.past
	hole := history.Range{After: r.uvarint(math.MaxUint64), Last: r.uvarint(math.MaxUint64)}
	if last, inLog := s.LastCommand(hole.Last); s.Raft.AppliedIndex() < hole.Last || inLog && p.applied.Load() < last {
		return []byte("!its copy isn't current")
	}
	segment, err := p.log.Load().Export(hole)
	if err != nil {
		return []byte("!" + err.Error())
	}
	return append([]byte{askHistory}, segment...)
}
