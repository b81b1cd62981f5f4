package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/backup/store"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// interval is the time between increments. It leaves most of 10 seconds for the upload, and
	// services charge for each one.
	interval = 4 * time.Second
	// After failures, the pauses grow up to longestPause: each attempt may read all data.
	longestPause = time.Minute
	// lateAfter is the age from which a backup counts as behind. Elections take less.
	lateAfter = time.Minute
	// rememberEvery is how often the time of the last good backup is stored for the next leader.
	rememberEvery = 30 * time.Second
)

// job is what a writer depends on. Another one needs another writer.
type job struct {
	term     uint64
	settings *pb.BackupSettings // nil if this node writes nothing
}

func (s *Service) job() job {
	if lead := s.cfg.Cluster.Leadership(); lead.Self {
		return job{lead.Term, s.settings()}
	}
	return job{}
}

func (j job) same(other job) bool {
	return j.term == other.term && j.settings.GetId() == other.settings.GetId() &&
		proto.Equal(j.settings.GetStorage(), other.settings.GetStorage())
}

// Run writes the backup whenever this node leads, until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var running job
	stop := func() {}
	for {
		leadership, metadata := s.cfg.Cluster.Changed(), s.cfg.Metadata.Changed()
		if wanted := s.job(); !wanted.same(running) {
			stop()
			running, stop = wanted, s.begin(ctx, wanted)
		}
		select {
		case <-leadership:
		case <-metadata:
		case <-ctx.Done():
			stop()
			return nil
		}
	}
}

func (s *Service) begin(ctx context.Context, j job) (stop func()) {
	if j.settings == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { defer close(done); s.keep(ctx, j) }()
	return func() { cancel(); <-done }
}

func newWriter(cfg Sources, j job, c claims) (*writer, error) {
	b := j.settings
	top, err := store.Open(b.GetStorage())
	if err == nil {
		err = cfg.checkLasting(top)
	}
	if err != nil {
		return nil, err
	}
	recipient, err := ParseRecipient(b.GetRecipient())
	w := &writer{
		cfg: cfg, to: target{top.In(b.GetId()), b.GetId(), recipient}, term: j.term, token: rand.Text(), claims: c, now: cfg.Now,
	}
	w.blobs, w.listed = newCopier(w), map[string]time.Time{}
	return w, err
}

// keep keeps the backup up to date until ctx ends.
func (s *Service) keep(ctx context.Context, j job) {
	p := inherited(j.settings)
	s.report(p)
	defer s.report(progress{})
	w, err := newWriter(s.cfg.Sources, j, s.claimsOf(j))
	if err != nil { // another version has stored the settings
		p.failure, p.hopeless = err, true
		s.report(p)
		<-ctx.Done()
		return
	}
	w.recordReach = func(ctx context.Context, r reach) (*pb.BackupReach, error) { return s.recordReach(ctx, j, r) }
	defer w.interrupt()
	ctx, cancel := context.WithCancel(ctx)
	defer w.blobs.index.clear()
	defer w.blobs.work.Wait()
	defer cancel()
	for pause, spare := interval, idOf(uuid.NewString()); ; {
		p.tried = time.Now()
		previous, next := p.failure, w.next
		if p.failure = w.catchUp(ctx); errors.Is(p.failure, errTaken) {
			if p.failure = s.move(ctx, j, spare); p.failure == nil {
				return
			}
		}
		if ctx.Err() != nil {
			return
		}
		if p.failure == nil {
			p.good = p.tried
		} else if w.good.After(p.good) {
			p.good = w.good
		}
		p.chore, p.oldest, p.size = w.failure, w.oldest, w.left.size+w.blobs.size.Load()
		if w.head != nil {
			p.written = w.head.began
		}
		s.remember(ctx, j, p.good)
		s.report(p)
		s.logChange(ctx, previous, p.failure)
		pause = retry.Backoff{Most: longestPause}.After(pause)
		if w.next != next || w.shelf != nil || time.Since(p.good) < lateAfter {
			pause = interval
		}
		select {
		case <-time.After(pause - time.Since(p.tried)):
		case <-s.hurry:
		case <-ctx.Done():
			return
		}
	}
}

func (s *Service) logChange(ctx context.Context, previous, failure error) {
	switch {
	case previous == nil && failure != nil:
		s.cfg.Log.WarnContext(ctx, "the backup is falling behind; retrying", "err", failure)
	case previous != nil && failure == nil:
		s.cfg.Log.InfoContext(ctx, "the backup has caught up")
	}
}

// amend stores an edit of the settings, unless the job has ended.
func (s *Service) amend(ctx context.Context, j job, edit func(*pb.BackupSettings)) error {
	return s.change(ctx, func(b *pb.BackupSettings) (*pb.BackupSettings, error) {
		if !s.job().same(j) {
			return nil, errors.New("the leader or the backup has changed")
		}
		edit(b)
		return b, nil
	})
}

func (s *Service) claimsOf(j job) claims {
	return func(ctx context.Context, edit func(*pb.BackupClaims)) (c *pb.BackupClaims, _ error) {
		err := s.amend(ctx, j, func(b *pb.BackupSettings) { c = b.GetClaims(); edit(c) })
		return c, err
	}
}

// remember stores the time of the last good backup now and then, for the next leader.
func (s *Service) remember(ctx context.Context, j job, good time.Time) {
	if good.IsZero() || good.Sub(s.settings().GetGoodAt().AsTime()).Abs() < rememberEvery {
		return
	}
	if err := s.amend(ctx, j, func(b *pb.BackupSettings) { b.GoodAt = timestamppb.New(good) }); err != nil && ctx.Err() == nil {
		s.cfg.Log.WarnContext(ctx, "can't record the age of the backup; retrying", "err", err)
	}
}

// move begins the backup anew in a directory beside the one that another cluster has written to.
// That ends the job.
func (s *Service) move(ctx context.Context, j job, id string) error {
	next := s.newSettings(id, j.settings.GetStorage(), j.settings.GetRecipient())
	next.Protection = s.settings().GetProtection()
	top, err := store.Open(next.GetStorage())
	if err == nil {
		err = writeAbout(ctx, top, next, s.cfg.Metadata.ClusterName())
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lateAfter) // the change itself ends ctx
		defer cancel()
		err = s.amend(ctx, j, func(b *pb.BackupSettings) { proto.Reset(b); proto.Merge(b, next) })
	}
	if err != nil {
		return fmt.Errorf("a copy of this cluster has written to its backup, and a new one can't begin: %w", err)
	}
	from, to := top.In(j.settings.GetId()).URL(), top.In(id).URL()
	s.cfg.Log.WarnContext(ctx, "the backup has entries of a copy of this cluster, or later ones than its disks; beginning a new one",
		"path", to)
	s.cfg.Event(&pb.Event{Type: "backup.moved", Details: map[string]string{"from": from, "to": to}})
	return nil
}
