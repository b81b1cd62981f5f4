package replica

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// The pause between attempts to heal doubles from the first to the longest.
	firstPause   = 50 * time.Millisecond
	longestPause = 10 * time.Second
	// stuckAfter is the number of attempts after which nobody waits for the next one.
	stuckAfter = 6
)

// healer gets good blocks for the damaged databases of one seat.
type healer struct {
	*Group

	seat *seat
}

// keepHealing heals databases whenever they are damaged, until ctx ends.
func (g *Group) keepHealing(ctx context.Context, s *seat) {
	h, f := &healer{Group: g, seat: s}, s.State
	for pause := time.Duration(0); f.heal.wait(ctx, pause); {
		if !f.catchUp(s) {
			pause = retry.Backoff{First: firstPause, Most: time.Second}.After(pause)
			continue
		}
		done, err := h.healAll(ctx)
		if err != nil && ctx.Err() == nil {
			f.log.WarnContext(ctx, "could not heal a database; retrying", "err", err)
		}
		pause = retry.Backoff{First: firstPause, Most: longestPause}.After(pause)
		if done && err == nil {
			pause = 0
		}
	}
}

// healAll tries once to heal each damaged database, and reports whether none is left.
func (h *healer) healAll(ctx context.Context) (done bool, err error) {
	f := h.seat.State
	done, err = true, f.mark()
	for _, s := range f.databases() {
		why := s.file.Damage()
		if why == nil {
			continue
		}
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		healed, failure := h.heal(ctx, s.key, s, why)
		if err = cmp.Or(err, failure); healed {
			f.damage.Healed(s.part())
			f.reportDamage(s) // a reader may have found more meanwhile
			continue
		}
		done = false
		if s.health.failures++; s.health.failures >= stuckAfter {
			s.health.stuck.Store(why)
		}
		f.compare.send() // the checksums may be missing, or differ from those of the others
	}
	f.report()
	return done, errors.Join(err, f.mark())
}

// heal tries once to heal a database, and reports whether it is good.
func (h *healer) heal(ctx context.Context, k key, s *stored, why *pages.DamageError) (bool, error) {
	f := h.seat.State
	if s.health.scanned != why {
		if err := f.scan(ctx, s, damage.Now); err != nil {
			return false, err
		}
		s.health.scanned, s.health.failures = why, 0
	}
	bad := s.file.Bad()
	maps.DeleteFunc(bad, func(_, checksum uint32) bool { return checksum == pages.Unknown })
	publish(h.seat)
	var lost []uint32
	for numbers := range slices.Chunk(slices.Sorted(maps.Keys(bad)), blocksPerCall) {
		wanted := map[uint32]uint32{}
		for _, n := range numbers {
			wanted[n] = bad[n]
		}
		var err error
		if lost, err = h.fetch(ctx, k, s, wanted); err != nil {
			return false, err
		}
		if len(lost) > 0 || len(wanted) == len(numbers) {
			break
		}
	}
	if err := errors.Join(s.file.Sync(), atomicfile.SyncPath(f.dir)); err != nil { // the file may be new
		return false, err
	}
	if good, err := s.file.Recover(); good || err != nil {
		return good, err
	}
	still := s.file.Bad() // a transaction may have written the block meanwhile
	if slices.ContainsFunc(lost, func(n uint32) bool { return still[n] == bad[n] }) {
		f.lose(k, s, why)
	}
	return false, nil
}

// fetch asks all other replicas for blocks. It mends those that it gets, and deletes them from
// wanted. It returns the blocks that are damaged on all replicas.
//
// A block that matches its checksum is right, whichever entries its sender has applied.
func (h *healer) fetch(ctx context.Context, k key, s *stored, wanted map[uint32]uint32) (lost []uint32, _ error) {
	peers := h.peers(h.seat)
	request := &pb.CopyRequest{Kind: pb.CopyRequest_KIND_BLOCKS, ProviderId: k.provider, Name: k.name, Blocks: wanted}
	damaged := map[uint32]int{}
	for r := range h.askAll(ctx, h.seat, peers, request) {
		for n, block := range r.GetBlocks() {
			if _, is := wanted[n]; !is {
				continue
			}
			mended, err := s.file.Mend(n, block)
			if err != nil {
				return nil, err
			}
			if mended {
				delete(wanted, n)
			}
		}
		if len(wanted) == 0 {
			break
		}
		for _, n := range r.GetDamaged() {
			damaged[n]++
		}
	}
	for n := range wanted {
		if damaged[n] == len(peers) {
			lost = append(lost, n)
		}
	}
	return lost, nil
}
