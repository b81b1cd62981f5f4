package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wasmatrix/wasmatrix/capability/sql/pages"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// compareEvery is the time between comparisons.
	compareEvery = time.Hour
	// compareAgain is the longest time between comparisons while a replica doesn't take part.
	compareAgain = 30 * time.Second
)

// keepComparing reads the suspect files and compares the copy with the others: after a start or a
// transfer, while a database can't be healed, and regularly. It returns when ctx ends.
func (g *Group) keepComparing(ctx context.Context, s *seat) {
	f := s.State
	for pause := time.Duration(0); f.compare.wait(ctx, pause); {
		pause = min(max(2*pause, time.Second), compareAgain)
		if !await(ctx, s, 0) {
			continue
		}
		var err error
		for _, d := range f.databases() {
			if d.health.suspect.Load() {
				err = errors.Join(err, f.scan(ctx, d, damage.Now))
			}
		}
		complete, failure := g.compare(ctx, s)
		if err = errors.Join(err, failure); err != nil && ctx.Err() == nil {
			f.log.WarnContext(ctx, "could not compare the databases with those of the other voters; retrying", "err", err)
		}
		if complete && err == nil {
			pause = compareEvery
		}
	}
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
	own := f.sums()
	peers := g.peers(s)
	if removed := len(peers) == len(s.Raft.GetConfiguration().Configuration().Servers); removed || own.GetFailure() != "" {
		return false, nil
	}
	differ := map[key]bool{}
	for k, d := range f.databases() {
		differ[k] = d.file.Damage() != nil // its checksums may be disputed, or unknown everywhere
	}
	publish(s)
	var present []raft.Server
	for r := range g.askAll(ctx, s, peers, &pb.CopyRequest{Kind: pb.CopyRequest_KIND_SUMS, Index: own.GetIndex()}) {
		if r.err == nil {
			present = append(present, r.from)
			addDifferences(differ, own, r.CopyResponse)
		}
	}
	complete = len(present) == len(peers)
	for k, differs := range differ {
		if differs {
			all, failure := g.decide(ctx, s, k, present, len(peers))
			complete, err = complete && all, errors.Join(err, failure)
		}
	}
	return complete, err
}

// addDifferences adds the databases whose sums differ. That includes those that have changed
// between the two answers.
func addDifferences(differ map[key]bool, answers ...*pb.CopyResponse) {
	mixed := map[key]uint64{}
	for _, answer := range answers {
		for _, d := range answer.GetSums() {
			mixed[key{d.GetProviderId(), d.GetName()}] ^= d.GetSum()
		}
	}
	for k, bits := range mixed {
		differ[k] = differ[k] || bits != 0
	}
}

// decide compares the checksums of a database with those of the present peers, and takes the
// majority's for each block. It reports whether all peers took part. It returns a [*damage.Error]
// if most replicas have another size, since this copy must then have missed entries.
func (g *Group) decide(ctx context.Context, s *seat, k key, present []raft.Server, peers int) (complete bool, _ error) {
	f := s.State
	d := f.databases()[k]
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
	if own.GetFailure() != "" || now.GetFailure() != "" || f.databases()[k] != d || ctx.Err() != nil {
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
