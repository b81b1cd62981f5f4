package apps

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/store/sql/history"
)

const (
	// expiryLook is how often the leader looks for expired previews.
	expiryLook = time.Minute
	// removalAgain is the delay after a preview could not be removed.
	removalAgain = 5 * time.Second
	// removalWithin limits one attempt, so that it doesn't hold up other previews for good.
	removalWithin = 10 * time.Minute
	// deleteAtOnce is how many databases of a preview are deleted in parallel.
	deleteAtOnce = 64
)

// removePreviews removes the previews that have expired or are unwanted, while this node leads.
func (s *Services) removePreviews(l *Lead) {
	if l.recovery.WaitRecovered(l.Ctx) != nil {
		return
	}
	for l.Ctx.Err() == nil {
		changed, failed := s.FSM.Changed(), false
		for _, p := range s.FSM.Previews() {
			if err := s.removeIfDue(l, p); err != nil && l.Ctx.Err() == nil {
				s.Log.Warn("could not remove a preview yet; retrying", "name", p.GetApp(), "err", err)
				failed = true
			}
		}
		if failed {
			retry.Pause(l.Ctx, removalAgain)
			continue
		}
		select {
		case <-changed:
			retry.Pause(l.Ctx, view.Burst)
		case <-time.After(expiryLook):
		case <-l.Ctx.Done():
		}
	}
}

// removeIfDue takes the next step. A change of the metadata says when another one is possible.
func (s *Services) removeIfDue(l *Lead, p *pb.Preview) error {
	ctx, cancel := context.WithTimeout(l.Ctx, removalWithin)
	defer cancel()
	app, apps := p.GetApp(), &appService{services: s}
	if p.GetState() != pb.Preview_STATE_REMOVING {
		now := s.cfg.Clock.Limit(time.Now())
		return s.beginRemoval(ctx, l, app, func(p *pb.Preview) bool { return now.After(p.GetExpiresAt().AsTime()) })
	}
	if _, err := apps.open(ctx); err != nil {
		return err
	}
	const by = "the end of the preview"
	switch h := s.apps.History(app); {
	case slices.ContainsFunc(h, func(r *pb.Release) bool { return len(r.GetComponents()) > 0 && previewOf(r) == "" }):
		s.Log.Warn("a leader of an earlier version has deployed a real app over a preview; it stays", "name", app)
		return s.Cluster.Apply(ctx, raftfsm.DropPreview(app))
	case s.FSM.ActiveRestore(app) != nil || h.Active().GetRemoval():
		return nil
	case h.Active() != nil:
		l.rollouts.controlOf(h.Active()).cancel(&cancellation{by: by})
		return nil
	case len(h) > 0:
		if h[0].GetRemoval() { // it has failed
			retry.Pause(ctx, removalAgain)
		}
		_, err := apps.StartRelease(ctx, &pb.StartReleaseRequest{ReleaseId: uuid.NewString(), App: app, Removal: true, DeployedBy: by})
		return err
	}
	if err := s.deletePreviewData(ctx, p); err != nil {
		return err
	}
	if _, err := s.dataClient().SetStoreNames(ctx, &pb.SetStoreNamesRequest{App: app}); err != nil {
		return err
	}
	secrets, err := s.secrets.statuses(ctx)
	for name, status := range secrets {
		others := slices.ContainsFunc(status.GetUsedBy(), func(user string) bool { return !fact.NamedAfter(app, user) })
		if err == nil && fact.NamedAfter(app, name) && !others {
			_, err = s.secrets.RemoveSecret(ctx, &pb.RemoveSecretRequest{Name: name})
		}
	}
	if err != nil {
		return err
	}
	return l.Apply(raftfsm.DropPreview(app), s.rememberPreview(l, p))
}

// rememberPreview stores whose data a preview leaves in the histories. It forgets the previews that
// have left them.
func (s *Services) rememberPreview(l *Lead, p *pb.Preview) error {
	now := s.cfg.HistoryTime()
	for _, old := range s.FSM.RemovedPreviews() {
		if now.Sub(old.GetRemovedAt().AsTime()) <= 2*history.Kept {
			continue
		}
		if err := s.Cluster.Apply(l.Ctx, raftfsm.DropRemovedPreview(old)); err != nil {
			return err
		}
	}
	return l.Apply(raftfsm.PutRemovedPreview(&pb.Preview{App: p.GetApp(), Of: p.GetOf(), RemovedAt: timestamppb.New(now)}))
}

// beginRemoval stores that a preview is to be removed, if it is still due after other changes.
func (s *Services) beginRemoval(ctx context.Context, l *Lead, app string, due func(*pb.Preview) bool) error {
	begins := func(p *pb.Preview) bool { return p != nil && p.GetState() != pb.Preview_STATE_REMOVING && due(p) }
	if !begins(s.FSM.Preview(app)) {
		return nil
	}
	done, err := l.previewTurns.Take(ctx, app)
	if err != nil {
		return err
	}
	defer done()
	return l.rollouts.exclusively(ctx, func() error {
		p := s.FSM.Preview(app)
		if !begins(p) {
			return nil
		}
		s.Log.InfoContext(ctx, "removing a preview with its data", "name", app)
		p.State = pb.Preview_STATE_REMOVING
		return l.Apply(raftfsm.PutPreview(p))
	})
}

// deletePreviewData deletes only what is named after a preview. It verifies the leadership before
// each step: after a stall, another leader may have freed the name for a real app.
func (s *Services) deletePreviewData(ctx context.Context, p *pb.Preview) error {
	c := s.dataChange(p.GetApp())
	if err := c.Survey(ctx); err != nil || c.Empty() {
		return err
	}
	left := slices.DeleteFunc(c.Databases, func(d *pb.DatabaseComparison) bool { return !fact.NamedAfter(c.App, d.GetName()) })
	for {
		n := min(len(left), deleteAtOnce)
		c.Databases, left = left[:n], left[n:]
		if err := s.Cluster.VerifyLeader(ctx); err != nil {
			return err
		}
		if err := c.Apply(ctx); err != nil || len(left) == 0 {
			return err
		}
	}
}

// resetPreviewRules keeps a later app from inheriting the exceptions of a removed one. The domain
// stays, because pages of previews may still be open. It returns false if the leadership ends.
func (ro *rollouts) resetPreviewRules(app string) bool {
	rules := ro.fsm.PreviewRules()[app]
	put := func(r *pb.PreviewRules) (*pb.Command, error) { return raftfsm.PutPreviewRules(app, r) }
	return rules == nil || store(ro.term, ro.log, put, &pb.PreviewRules{Domain: rules.GetDomain()})
}
