package apps

import (
	"cmp"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/preview"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Instances get their settings from a release, a start, an update or a grant. These checks keep
// each of them within a preview's limits. Restarts, repairs and exec only repeat such settings.

func (x *Index) limitsOf(p *pb.Preview) preview.Limits {
	return preview.Limits{
		App: p.GetApp(), Of: p.GetOf(), Rules: x.fsm.PreviewRules()[p.GetOf()], Outside: scope.OutsideProviders(x.fsm),
	}
}

// previewOf returns the app in production if a release is that of a preview, or else "".
func previewOf(r *pb.Release) (of string) {
	for _, c := range r.GetComponents() {
		of = cmp.Or(of, c.GetSpec().GetPreviewOf())
	}
	return of
}

// checkPreviewRelease returns an error if a release would turn a preview into a real app or the
// reverse, or exceeds a preview's limits.
func (x *Index) checkPreviewRelease(next *pb.Release) error {
	p := x.fsm.Preview(next.GetApp())
	switch of := previewOf(next); {
	case p == nil && of == "":
		return nil
	case p != nil && of != p.GetOf():
		return rpc.Errorf(rpc.InvalidRequest, "%s is a preview of %s; deploy that app with --preview, or free the name with "+
			"`wasmatrix app rm %[1]s`", p.GetApp(), p.GetOf())
	case next.GetRestoredFrom() != "": // it was checked by the rules of its time
		return nil
	case p.GetState() != pb.Preview_STATE_READY:
		return rpc.Errorf(rpc.InvalidRequest, "%s is no preview, or it is being cloned or removed; deploy it again", next.GetApp())
	}
	limits := x.limitsOf(p)
	for _, c := range next.GetComponents() {
		if err := limits.Check(c); err != nil {
			return rpc.Errorf(rpc.PermissionDenied, "component %s: %w", c.GetName(), err)
		}
	}
	return x.checkPreviewHosts(limits)
}

// checkPreviewHosts returns an error if a preview would get the requests of another app.
func (x *Index) checkPreviewHosts(limits preview.Limits) error {
	for _, i := range append(x.ledger.Routed(), x.claims(func(*pb.Release) bool { return true }, nil)...) {
		for _, r := range i.GetSpec().GetHttp() {
			taken := limits.OwnsHost(r.GetHost()) || r.GetHost() == "*."+preview.Domain(limits.Rules)
			if taken && fact.AppOf(i.GetSpec().GetName()) != limits.App {
				return rpc.Errorf(rpc.InvalidRequest, "a preview would take requests from the route %s; give previews a domain of "+
					"their own with `wasmatrix app previews %s --domain DOMAIN`", fact.RouteText(r), limits.Of)
			}
		}
	}
	return nil
}

// CheckPreviewStart returns an error if an instance without a release would be part of a preview.
func (x *Index) CheckPreviewStart(spec *pb.InstanceSpec) error {
	if x.fsm.Preview(fact.AppOf(spec.GetName())) != nil || spec.GetPreviewOf() != "" {
		return rpc.Errorf(rpc.InvalidRequest, "%s would be part of a preview, which only `deploy --preview` starts; "+
			"choose another name", spec.GetName())
	}
	return nil
}

func (x *Index) checkPreviewUpdate(spec *pb.InstanceSpec) error {
	return x.ifPreview(spec, func(l preview.Limits) error { return l.Check(&pb.Component{Spec: spec, Count: 1}) })
}

// CheckPreviewGrants returns an error if further grants would take an instance of a preview beyond
// its limits.
func (x *Index) CheckPreviewGrants(i *pb.Instance, more []*pb.Grant) error {
	if len(more) == 0 {
		return nil
	}
	return x.ifPreview(i.GetSpec(), func(l preview.Limits) error { return l.CheckGrants(capability.Assign(i.GetGrants(), more)) })
}

func (x *Index) ifPreview(spec *pb.InstanceSpec, check func(preview.Limits) error) error {
	if p := x.fsm.Preview(fact.AppOf(spec.GetName())); p != nil {
		if err := check(x.limitsOf(p)); err != nil {
			return rpc.Errorf(rpc.PermissionDenied, "%w", err)
		}
	}
	return nil
}

// restorePreview stores the record of a preview that returns from a snapshot.
func (x *Index) restorePreview(l *Lead, next *pb.Release, now time.Time) error {
	p := &pb.Preview{PreviewId: uuid.NewString(), App: next.GetApp(), Of: previewOf(next), State: pb.Preview_STATE_READY}
	if p.GetOf() == "" || x.fsm.Preview(p.GetApp()) != nil {
		return nil
	}
	p.ExpiresAt = timestamppb.New(now.Add(preview.TTL(x.limitsOf(p).Rules)))
	return l.putNewPreview(p)
}

// HideFormerApp limits a search to the time of a preview's releases, unless a user owns its name.
func (x *Index) HideFormerApp(apps scope.Apps, req *pb.SearchLogsRequest) {
	if apps.Own(req.GetApp()) {
		return
	}
	since := timestamppb.Now()
	if h := x.History(req.GetApp()); len(h) > 0 {
		since = h[len(h)-1].GetStartedAt()
	}
	if req.GetSince().AsTime().Before(since.AsTime()) {
		req.Since = since
	}
}
