package apps

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/instances"
	"github.com/wasmatrix/wasmatrix/controlplane/preview"
	"github.com/wasmatrix/wasmatrix/controlplane/storenames"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// previewService creates and lists previews. A preview's record is stored before its data exists,
// and only if nothing has its name. It is deleted last, so any leader can remove what is left.
type previewService struct {
	pb.UnimplementedPreviewServiceServer

	services *Services
}

// OpenPreview implements the RPC of that name.
func (v *previewService) OpenPreview(ctx context.Context, req *pb.OpenPreviewRequest) (*pb.OpenPreviewResponse, error) {
	s, of, app := v.services, req.GetApp(), preview.AppName(req.GetApp(), req.GetName())
	l, err := v.lead(ctx, of)
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(req.GetName()) == "" {
		return nil, rpc.Errorf(rpc.InvalidRequest, "the preview needs a name, such as the number of a pull request")
	}
	ctx, cancel := l.WhileLeading(ctx)
	defer cancel()
	done, err := l.previewTurns.Take(ctx, app)
	if err != nil {
		return nil, l.OrDeposed(err)
	}
	defer done()
	p := s.FSM.Preview(app)
	if p.GetOf() != of {
		p = &pb.Preview{App: app, Of: of}
		err = v.checkNew(ctx, p)
	}
	if err == nil && !req.GetDryRun() && p.GetState() != pb.Preview_STATE_REMOVING {
		err = v.advance(ctx, l, p)
	}
	if err != nil {
		return nil, l.OrDeposed(err)
	}
	return v.describe(p), nil
}

// lead returns the leadership, or an error if an app can't have previews.
func (v *previewService) lead(ctx context.Context, of string) (*Lead, error) {
	l, err := (&appService{services: v.services}).open(ctx)
	if err != nil {
		return nil, err
	}
	if fact.ValidateAppName(of) != nil || len(v.services.apps.History(of)) == 0 {
		return nil, rpc.Errorf(rpc.AppNotFound, "no app has the name %.80q; deploy it before its previews", of)
	}
	if p := v.services.FSM.Preview(of); p != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%s is a preview itself; name the app %s", of, p.GetOf())
	}
	return l, nil
}

// checkNew returns an error if a new preview would get, and later delete, what is somebody else's.
func (v *previewService) checkNew(ctx context.Context, p *pb.Preview) error {
	if err := v.checkMetadata(p); err != nil {
		return err
	}
	data := v.services.dataChange(p.GetApp())
	err := data.Survey(ctx)
	if err == nil && !data.Empty() {
		return nameInUse(p, "data")
	}
	return err
}

func nameInUse(p *pb.Preview, by string) error {
	return rpc.Errorf(rpc.InvalidRequest, "the name %s is in use for %s, and is no preview of %s; give the preview another name",
		p.GetApp(), by, p.GetOf())
}

func (v *previewService) checkMetadata(p *pb.Preview) error {
	s, app := v.services, p.GetApp()
	named := func(name string) bool { return fact.NamedAfter(app, name) }
	granted := func(g *pb.Grant) bool { // a permission for all names claims none of them
		return slices.ContainsFunc(g.GetPermissions(), func(permission string) bool {
			return preview.Reaches(permission, app) && !preview.Reaches(permission, "-")
		})
	}
	instances := slices.DeleteFunc(s.Ledger.All(), func(i *pb.Instance) bool { return !view.Live(i) })
	switch {
	case len(s.apps.History(app)) > 0 || s.FSM.Preview(app) != nil || s.FSM.ActiveRestore(app) != nil:
		return nameInUse(p, "an app")
	case slices.ContainsFunc(slices.Collect(maps.Keys(s.FSM.Secrets())), named):
		return nameInUse(p, "secrets")
	case slices.ContainsFunc(instances, func(i *pb.Instance) bool { return named(i.GetSpec().GetName()) }):
		return nameInUse(p, "instances")
	case slices.ContainsFunc(instances, func(i *pb.Instance) bool { return slices.ContainsFunc(i.GetGrants(), granted) }):
		return nameInUse(p, "a permission of other instances")
	case len(v.previewsOf(p.GetOf())) >= preview.Most:
		return rpc.Errorf(rpc.ResourceExhausted, "%s has %d previews, which is the limit; list them with "+
			"`wasmatrix app previews %[1]s`, and remove one with `wasmatrix app rm`", p.GetOf(), preview.Most)
	}
	return s.apps.checkPreviewHosts(s.apps.limitsOf(p))
}

// advance takes a preview towards being ready, and then postpones its expiry.
func (v *previewService) advance(ctx context.Context, l *Lead, p *pb.Preview) error {
	s := v.services
	p.ExpiresAt = timestamppb.New(s.cfg.Clock.Latest().Add(preview.TTL(s.apps.limitsOf(p).Rules)))
	if p.GetState() == pb.Preview_STATE_UNSPECIFIED {
		p.PreviewId, p.State = uuid.NewString(), pb.Preview_STATE_CLONING
		if err := l.rollouts.exclusively(ctx, func() error { return v.create(l, p) }); err != nil {
			return err
		}
	}
	if p.GetState() == pb.Preview_STATE_CLONING {
		if err := v.clone(ctx, l, p); err != nil || p.GetState() != pb.Preview_STATE_READY {
			return err
		}
	}
	if name := preview.PasswordOf(p.GetApp()); s.FSM.Secret(name) == nil {
		req := &pb.SetSecretRequest{Name: name, Value: preview.User + ":" + strings.ToLower(rand.Text()), Version: p.GetPreviewId()}
		if _, err := s.secrets.SetSecret(ctx, req); err != nil {
			return err
		}
	}
	return l.Apply(raftfsm.PutPreview(p))
}

func (v *previewService) create(l *Lead, p *pb.Preview) error {
	err := v.checkMetadata(p)
	if err == nil && v.services.apps.limitsOf(p).Rules == nil { // rules keep the hosts of removed previews from production
		err = l.Apply(raftfsm.PutPreviewRules(p.GetOf(), &pb.PreviewRules{Domain: preview.DefaultDomain}))
	}
	if err != nil {
		return err
	}
	return l.putNewPreview(p)
}

// putNewPreview stores a preview. The caller has the token for updates.
func (l *Lead) putNewPreview(p *pb.Preview) error {
	if l.FSM.Setting(raftfsm.SettingPreviewKey) == "" {
		if err := l.Cluster.Apply(l.Ctx, raftfsm.PutSetting(raftfsm.SettingPreviewKey, rand.Text())); err != nil {
			return err
		}
	}
	return l.Apply(raftfsm.PutPreview(p))
}

// previewSalt returns the [rpc.PreviewSalt] of a preview.
func previewSalt(fsm *raftfsm.FSM, app string) *pb.Secret {
	sum := sha256.Sum256([]byte(fsm.Preview(app).GetPreviewId() + fsm.Setting(raftfsm.SettingPreviewKey)))
	return &pb.Secret{Value: hex.EncodeToString(sum[:])}
}

// clone begins to copy the data of production, or waits a moment for that. It makes the preview
// ready when the copy is complete.
func (v *previewService) clone(ctx context.Context, l *Lead, p *pb.Preview) error {
	s := v.services
	restores := pb.NewRestoreServiceClient(s.Peers.Conn(s.SelfID, s.cfg.RPCAddr)) // with the rights of this node
	resp, err := restores.WaitRestore(ctx, &pb.WaitRestoreRequest{App: p.GetApp(), RestoreId: p.GetPreviewId()})
	switch r := resp.GetRestore(); {
	case err != nil:
		return err
	case r == nil:
		if err = v.startClone(ctx, restores, p); err == nil || rpc.Retryable(err) || ctx.Err() != nil {
			return err
		}
	case r.GetFailure() != nil:
		err = rpc.Errorf(rpc.InvalidRequest, "%s", r.GetFailure().GetMessage())
	case r.GetPhase() == pb.Restore_PHASE_ENDED:
		p.State, p.ClonedAt = pb.Preview_STATE_READY, r.GetAt()
		return nil
	default:
		_, stuck := s.apps.restoring(p.GetApp())
		return stuck
	}
	p.State = pb.Preview_STATE_REMOVING
	return cmp.Or(l.Apply(raftfsm.PutPreview(p)), err)
}

func (v *previewService) startClone(ctx context.Context, restores pb.RestoreServiceClient, p *pb.Preview) error {
	s, rules := v.services, v.services.apps.limitsOf(p).Rules
	if err := s.deletePreviewData(ctx, p); err != nil { // the result of a clone is forgotten if nobody asks for an hour
		return err
	}
	_, err := restores.StartRestore(ctx, &pb.StartRestoreRequest{
		RestoreId: p.GetPreviewId(), App: p.GetApp(), Source: p.GetOf(), StartedBy: userOf(ctx, ""),
		WithoutAlarms: !rules.GetOldAlarms(), WithJobs: rules.GetOldJobs(), AllowEmpty: true,
	})
	return err
}

func (v *previewService) describe(p *pb.Preview) *pb.OpenPreviewResponse {
	s, limits := v.services, v.services.apps.limitsOf(p)
	resp := &pb.OpenPreviewResponse{Preview: p, Rules: limits.Rules, Outside: limits.Outside}
	if secret := s.FSM.Secret(preview.PasswordOf(p.GetApp())); secret.GetVersion() == p.GetPreviewId() { // no user has set it
		resp.Password = strings.TrimPrefix(secret.GetValue(), preview.User+":")
	}
	production := s.apps.History(p.GetOf())
	resp.Stores = storenames.Renamed(storenames.Of(production), p.GetOf(), p.GetApp())
	for _, spec := range fact.SpecsOf(production.Current().GetComponents()) {
		resp.SecretVariables = slices.AppendSeq(resp.SecretVariables, maps.Keys(spec.GetSecrets()))
	}
	return resp
}

// RemovePreview implements the RPC of that name.
func (v *previewService) RemovePreview(ctx context.Context, req *pb.RemovePreviewRequest) (*pb.RemovePreviewResponse, error) {
	l, err := v.services.cfg.Leading()
	if err != nil {
		return nil, err
	}
	meant := func(p *pb.Preview) bool { return p.GetOf() == req.GetApp() && p.GetPreviewId() == req.GetPreviewId() }
	for over := time.After(releaseWait); ; {
		changed, all := v.services.FSM.Changed(), v.services.FSM.Previews()
		n := slices.IndexFunc(all, meant)
		if n < 0 {
			return &pb.RemovePreviewResponse{Gone: true}, l.LeadsStill(ctx)
		}
		if err := v.services.beginRemoval(ctx, l, all[n].GetApp(), meant); err != nil {
			return nil, err
		}
		select {
		case <-changed:
		case <-over:
			return &pb.RemovePreviewResponse{}, nil
		}
	}
}

// ListPreviews implements the RPC of that name.
func (v *previewService) ListPreviews(ctx context.Context, req *pb.ListPreviewsRequest) (*pb.ListPreviewsResponse, error) {
	l, err := v.services.cfg.Leading()
	if err != nil {
		return nil, err
	}
	resp := &pb.ListPreviewsResponse{Previews: v.previewsOf(req.GetApp()), Rules: v.services.FSM.PreviewRules()[req.GetApp()]}
	return resp, l.LeadsStill(ctx)
}

func (v *previewService) previewsOf(app string) []*pb.Preview {
	return slices.DeleteFunc(v.services.FSM.Previews(), func(p *pb.Preview) bool { return app != "" && p.GetOf() != app })
}

// SetPreviewRules implements the RPC of that name.
func (v *previewService) SetPreviewRules(
	ctx context.Context, req *pb.SetPreviewRulesRequest,
) (*pb.SetPreviewRulesResponse, error) {
	s, of, rules := v.services, req.GetApp(), cmp.Or(req.GetRules(), &pb.PreviewRules{})
	if proto.Size(rules) == 0 && fact.ValidateAppName(of) == nil && v.isGone(of) {
		return &pb.SetPreviewRulesResponse{}, v.dropRules(ctx, of)
	}
	l, err := v.lead(ctx, of)
	if err != nil {
		return nil, err
	}
	rules.Domain = preview.Domain(rules)
	if err := preview.ValidateRules(of, rules); err != nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "%w", err)
	}
	needs := &pb.InstanceSpec{Name: "a preview of " + of, Secrets: preview.Secrets(of, rules), BasicAuth: rules.GetBasicAuth()}
	if err := cmp.Or(instances.CheckSecrets(s.FSM.Secret, needs),
		s.apps.checkPreviewHosts(preview.Limits{Of: of, Rules: rules})); err != nil {
		return nil, err
	}
	defer l.router.Again()
	return &pb.SetPreviewRulesResponse{}, l.rollouts.exclusively(ctx, func() error {
		return l.Apply(raftfsm.PutPreviewRules(of, rules))
	})
}

func (v *previewService) isGone(app string) bool {
	return len(v.services.apps.History(app)) == 0 && len(v.previewsOf(app)) == 0
}

// dropRules frees the hosts that the previews of a removed app had.
func (v *previewService) dropRules(ctx context.Context, of string) error {
	l, err := (&appService{services: v.services}).open(ctx)
	if err != nil {
		return err
	}
	defer l.router.Again()
	return l.rollouts.exclusively(ctx, func() error {
		if !v.isGone(of) {
			return rpc.Errorf(rpc.InvalidRequest, "%s was deployed meanwhile; try again", of)
		}
		return l.Apply(raftfsm.PutPreviewRules(of, nil))
	})
}
