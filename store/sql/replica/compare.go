package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	// compareEvery is the time between comparisons.
	compareEvery = calendar.Hour
	// compareAgain is the longest time between comparisons while a replica doesn't take part.
	compareAgain = 30 * time.Second
	// The sums are compared up to sumRounds times while more than fewDiffer of them differ. Most of
	// those databases have only changed between the answers, and each would cost a call of its own.
	sumRounds = 3
	fewDiffer = 100
)

// keepComparing checks the new files and compares the copy with the others: after a start or a
// transfer, while a database can't be healed, and regularly. It returns when ctx ends.
func (g *Group) keepComparing(ctx context.Context, s *seat) {
	f := s.State
	for pause := time.Duration(0); f.compare.wait(ctx, pause); {
		pause = retry.Backoff{First: time.Second, Most: compareAgain}.After(pause)
		if !await(ctx, s, 0) {
			continue
		}
		err := f.checkNew(ctx)
		complete, failure := g.compare(ctx, s)
		if err = errors.Join(err, failure); err != nil && ctx.Err() == nil {
			f.log.WarnContext(ctx, "could not compare the databases with those of the other voters; retrying", "err", err)
		}
		if complete && err == nil {
			pause = compareEvery
		}
	}
}

// checkNew reads the suspect files, and the first block of those that weren't checked since the
// start.
func (f *fsm) checkNew(ctx context.Context) (err error) {
	for _, s := range f.databases() {
		var failure error
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case s.health.suspect.Load():
			failure = f.scan(ctx, s, damage.Now)
		case s.health.unread.Load():
			failure = s.file.CheckFirst()
		}
		if failure == nil {
			s.health.unread.Store(false)
		}
		err = cmp.Or(err, failure)
	}
	return err
}

// compare compares the sums of all databases with those of the other replicas, and decides about
// the blocks of those that differ. It reports whether all replicas took part.
func (g *Group) compare(ctx context.Context, s *seat) (complete bool, err error) {
	f := s.State
	select {
	case f.comparing <- struct{}{}:
		defer func() { <-f.comparing }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	peers := g.peers(s)
	if _, unknown := g.Others(s); unknown != nil {
		return false, nil
	}
	differ, present := g.compareSums(ctx, s, peers)
	for round := 1; round < sumRounds && len(differ) > fewDiffer; round++ {
		if still, answered := g.compareSums(ctx, s, present); len(answered) == len(present) {
			maps.DeleteFunc(differ, func(k key, _ bool) bool { return !still[k] })
		}
	}
	if differ == nil {
		return false, nil
	}
	for _, d := range f.databases() {
		if d.file.Damage() != nil { // its checksums may be disputed, or unknown everywhere
			differ[d.key] = true
		}
	}
	complete = len(present) == len(peers)
	for k := range differ {
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		all, failure := g.decide(ctx, s, k, present, len(peers))
		if complete = complete && all; err == nil || damage.Is(failure) {
			err = failure
		}
	}
	return complete, err
}

// compareSums returns the databases whose sums differ from those of some peers, and the peers that
// have answered. That includes databases that have changed between the answers. differ is nil if
// this copy isn't current.
func (g *Group) compareSums(ctx context.Context, s *seat, peers []raft.Server) (differ map[key]bool, present []raft.Server) {
	own := s.State.sums()
	if own.GetFailure() != "" {
		return nil, nil
	}
	publish(s)
	differ, newest := map[key]bool{}, own.GetIndex()
	for r := range g.askAll(ctx, s, peers, &pb.CopyRequest{Kind: pb.CopyRequest_KIND_SUMS, Index: own.GetIndex()}) {
		if r.err == nil {
			present, newest = append(present, r.from), max(newest, r.GetIndex())
			addDifferences(differ, own, r.CopyResponse)
		}
	}
	await(ctx, s, newest) // so that the next round doesn't find the same changes
	return differ, present
}

// addDifferences adds the databases whose sums differ.
func addDifferences(differ map[key]bool, own, other *pb.CopyResponse) {
	mixed := make(map[key]uint64, len(own.GetSums()))
	for _, answer := range []*pb.CopyResponse{own, other} {
		for _, d := range answer.GetSums() {
			mixed[key{d.GetProviderId(), d.GetName()}] ^= d.GetSum()
		}
	}
	for k, bits := range mixed {
		if bits != 0 {
			differ[k] = true
		}
	}
}

// decide compares the checksums of a database with those of the present peers, and takes the
// majority's for each block. It reports whether all peers took part. It returns a [*damage.Error]
// if most replicas have another size, since this copy must then have missed entries.
func (g *Group) decide(ctx context.Context, s *seat, k key, present []raft.Server, peers int) (complete bool, _ error) {
	f := s.State
	d := f.withFile(k)
	var watch *pages.Watch
	if d != nil {
		watch = d.file.Watch()
		defer watch.Close()
	}
	own := f.checksums(k)
	publish(s)
	request := &pb.CopyRequest{Kind: pb.CopyRequest_KIND_CHECKSUMS, Index: own.GetIndex(), ProviderId: k.provider, Name: k.name}
	answers := slices.DeleteFunc(slices.Collect(g.askAll(ctx, s, present, request)), func(r reply) bool {
		return r.err != nil || !await(ctx, s, r.GetIndex()) // the watch must have seen all that the peer has applied
	})
	var changed bool
	now := f.betweenEntries(func(*pb.CopyResponse) { changed = d != nil && d.changed > own.GetIndex() })
	if own.GetFailure() != "" || now.GetFailure() != "" || f.withFile(k) != d || ctx.Err() != nil {
		return false, nil
	}
	if count := len(answers); !changed {
		answers = slices.DeleteFunc(answers, func(r reply) bool { return r.GetSize() != own.GetSize() })
		if others := count - len(answers); 2*others > peers+1 {
			return false, damage.Errorf(filepath.Dir(f.dir), "%s has %d bytes, unlike on most voters", k.part(), own.GetSize())
		}
	}
	if complete = len(answers) == peers; d == nil {
		return complete, nil
	}
	disputes := len(d.file.Disputed())
	corrected, decided := vote(watch, answers, peers)
	if !decided && complete {
		f.lose(k, d, d.file.Damage())
	}
	if len(corrected) > 0 || len(d.file.Disputed()) != disputes {
		f.heal.send()
	}
	return complete, f.correct(d, corrected)
}

// vote decides about each block. It returns the checksums that it has changed, and reports whether
// all blocks have one.
func vote(watch *pages.Watch, answers []reply, peers int) (corrected map[uint32]uint32, all bool) {
	corrected = map[uint32]uint32{}
	var votes []uint32
	return corrected, watch.Decide(func(n, own uint32, disputed bool) uint32 {
		votes = append(votes[:0], own)
		for _, r := range answers {
			if at := int(n) * checksumSize; at+checksumSize <= len(r.GetChecksums()) {
				votes = append(votes, binary.BigEndian.Uint32(r.GetChecksums()[at:]))
			}
		}
		right := elect(votes, peers+1-len(votes), disputed && own != pages.Unknown)
		if right != own && right != pages.Unknown {
			corrected[n] = right
		}
		return right
	})
}

// elect returns the checksum of a block that the votes prove, or [pages.Unknown]. If the replicas
// differ, or did so earlier, it must have the most votes whatever the absent ones say.
func elect(votes []uint32, absent int, disputed bool) (winner uint32) {
	var most, second int
	for at, checksum := range votes {
		if checksum == pages.Unknown || slices.Contains(votes[:at], checksum) {
			continue
		}
		count := 0
		for _, other := range votes[at:] {
			if other == checksum {
				count++
			}
		}
		if second = max(second, min(most, count)); count > most {
			winner, most = checksum, count
		}
	}
	if (second > 0 || disputed) && most <= second+absent {
		return pages.Unknown
	}
	return winner
}

// correct writes changed checksums to the manifest. Those blocks have the same content there, or
// else the log writes them again.
func (f *fsm) correct(s *stored, checksums map[uint32]uint32) error {
	return f.snapshots.amend(
		func(d *pb.StoredDatabase) bool { return len(checksums) > 0 && d.GetContent().GetName() == s.base },
		func(d *pb.StoredDatabase) error {
			for n, checksum := range checksums {
				setChecksum(d.GetContent(), n, checksum)
			}
			return nil
		})
}
