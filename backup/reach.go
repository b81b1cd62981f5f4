package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// lossIsNew is how long a loss is a warning. Meanwhile, nothing is pruned, because the objects may
// come back.
const lossIsNew = day

// mostLosses keeps the record in the cluster's metadata small.
const mostLosses = 50

// reach is what the names of the objects say about the times that can be restored. Each check
// derives it anew, so a loss ends when its objects are back.
type reach struct {
	oldest int64    // the end of the first checkpoint that can be restored, and that the rule keeps
	pruned bool     // the rule deletes an earlier one that can be restored
	losses []period // after oldest
}

type period struct {
	from, to  int64
	unwritten bool // see [pb.BackupLoss]
}

// add appends a loss. An unwritten period extends the previous one if it follows at once, or if
// there are too many.
func (r *reach) add(p period) {
	if count := len(r.losses); count > 0 && p.unwritten {
		if last := &r.losses[count-1]; last.unwritten && (last.to == p.from || count >= mostLosses) {
			last.to = p.to
			return
		}
	}
	r.losses = append(r.losses, p)
}

// reach looks at the checkpoints, and at the increments of the last days. The newest chain must be
// whole. listed holds when those before each checkpoint were last found whole: once a day will do.
func (c *catalog) reach(ctx context.Context, now time.Time, listed map[string]time.Time) (r reach, _ error) {
	maps.DeleteFunc(listed, func(_ string, at time.Time) bool { return now.Sub(at).Abs() >= day })
	old, _ := thin(c.bases, now)
	var lostFrom, lastGood int64
	whole := map[string]bool{}
	for n, e := range c.bases {
		if slices.Contains(old, e) {
			r.pruned = r.pruned || r.oldest == 0 && e.sound && e.dir == baseDir
			continue
		}
		good, err := c.restores(ctx, c.bases[:n+1], whole)
		if err != nil {
			return r, err
		}
		whole[e.id] = good
		switch {
		case r.oldest == 0 && good:
			r.oldest = e.ended
		case r.oldest == 0, lostFrom != 0:
		case !good:
			lostFrom = lastGood
		case listed[e.id].IsZero() && now.Sub(time.Unix(0, e.ended)) < keepAll:
			switch lost, err := c.lossBetween(ctx, c.bases[n-1], e); {
			case err != nil:
				return r, err
			case lost == nil:
				listed[e.id] = now
			default:
				r.add(*lost)
			}
		}
		if good && lostFrom != 0 {
			r.add(period{from: lostFrom, to: e.ended})
			lostFrom = 0
		}
		if good {
			lastGood = e.ended
		}
	}
	return r, nil
}

// restores reports whether the last of some checkpoints can be restored, if need be from
// increments. whole has the answers for the earlier ones, by id.
func (c *catalog) restores(ctx context.Context, checkpoints []*entry, whole map[string]bool) (bool, error) {
	e := checkpoints[len(checkpoints)-1]
	if parent, known := whole[e.parentID()]; e.sound && (e.dir == baseDir || known) {
		return e.dir == baseDir || parent, nil
	}
	_, err := (&catalog{in: c.in, spoiled: c.spoiled}).trace(ctx, e, checkpoints)
	if _, broken := errors.AsType[incomplete](err); broken {
		return false, nil
	}
	return err == nil, err
}

// lossBetween returns the period before a checkpoint that the increments after the previous one
// don't reach, or nil.
func (c *catalog) lossBetween(ctx context.Context, previous, next *entry) (*period, error) {
	last, err := c.lastReached(ctx, previous, next)
	if err != nil {
		return nil, err
	}
	missing, beginsChain := last.number+1 < next.number, next.parent == 0
	if missing || beginsChain && next.newest > last.caughtUp {
		return &period{from: max(previous.ended, last.caughtUp), to: next.ended, unwritten: !missing}, nil
	}
	return nil, nil
}

// lastReached returns the last entry before the next checkpoint that follows from a checkpoint.
func (c *catalog) lastReached(ctx context.Context, checkpoint, next *entry) (*entry, error) {
	if checkpoint.number+1 >= next.number {
		return checkpoint, nil
	}
	log, err := (&catalog{in: c.in, spoiled: c.spoiled}).listBetween(ctx, checkpoint.number+1, next.number-1)
	last, reached := checkpoint, map[string]bool{}
	for _, e := range log {
		if e.sound && (reached[e.parentID()] || e.parentNumber() == checkpoint.number) { // which may be a deposed leader's
			last, reached[e.id] = e, true
		}
	}
	return last, err
}

// record returns the record that follows an earlier one, which may be nil, and its new losses. A
// lost oldest base leaves no trace in the storage, so only the record can show that.
func (r reach) record(before *pb.BackupReach, now time.Time) (next *pb.BackupReach, found []*pb.BackupLoss) {
	stamp := func(at int64) *timestamppb.Timestamp { return timestamppb.New(time.Unix(0, at)) }
	promised, losses := r.oldest, r.losses
	if since := before.GetPromisedSince(); since != nil && !r.pruned && since.AsTime().UnixNano() < r.oldest {
		promised = since.AsTime().UnixNano()
		losses = append([]period{{from: promised, to: r.oldest}}, losses...)
	}
	next = &pb.BackupReach{PromisedSince: stamp(promised)}
	for _, p := range losses {
		loss := &pb.BackupLoss{From: stamp(p.from), To: stamp(p.to), FoundAt: timestamppb.New(now), Unwritten: p.unwritten}
		same := func(known *pb.BackupLoss) bool {
			to := known.GetTo().AsTime()
			thinned := now.Sub(to) > keepAll && time.Unix(0, p.to).Sub(to).Abs() < 2*day // to one checkpoint a day
			return known.GetUnwritten() == p.unwritten &&
				(to.UnixNano() == p.to || thinned && known.GetFrom().AsTime().UnixNano() == p.from)
		}
		if n := slices.IndexFunc(before.GetLosses(), same); n >= 0 {
			loss.FoundAt = before.GetLosses()[n].GetFoundAt()
		} else {
			found = append(found, loss)
		}
		next.Losses = append(next.Losses, loss)
	}
	return next, found
}

// hasNewLoss reports whether objects have recently gone missing.
func hasNewLoss(losses []*pb.BackupLoss, now time.Time) bool {
	return slices.ContainsFunc(losses, func(l *pb.BackupLoss) bool {
		return !l.GetUnwritten() && now.Sub(l.GetFoundAt().AsTime()) < lossIsNew
	})
}

// recordReach stores the result of a check, and reports its new losses.
func (s *Service) recordReach(ctx context.Context, j job, r reach) (next *pb.BackupReach, _ error) {
	var found []*pb.BackupLoss
	err := s.amend(ctx, j, func(b *pb.BackupSettings) {
		next, found = r.record(b.GetReach(), s.cfg.Now())
		b.Reach = next
	})
	if err != nil {
		return nil, err
	}
	for _, loss := range found {
		s.cfg.Event(&pb.Event{Type: "backup.lost", Details: map[string]string{
			"from": loss.GetFrom().AsTime().Format(time.RFC3339), "to": loss.GetTo().AsTime().Format(time.RFC3339),
		}})
	}
	return next, nil
}
