package preview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/controlplane/scope"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Limits describes what the instances of one preview may have.
type Limits struct {
	App, Of string // the preview, and the app in production
	Rules   *pb.PreviewRules
	Outside []string // see [scope.OutsideProviders]
}

// Host returns the main host of the preview.
func (l Limits) Host() string { return label(l.App) + "." + Domain(l.Rules) }

// OwnsHost reports whether a host is the main one, or a further one: APP--NAME.DOMAIN.
func (l Limits) OwnsHost(host string) bool {
	first, domain, _ := strings.Cut(host, ".")
	first, _, _ = strings.Cut(first, "--")
	return first+"."+domain == l.Host()
}

// BasicAuth returns the name of the secret with the preview's logins, or "" if it is public.
func (l Limits) BasicAuth() string {
	if l.Rules.GetPublic() {
		return ""
	}
	return cmp.Or(l.Rules.GetBasicAuth(), PasswordOf(l.App))
}

// MayUse reports whether the preview may use a provider.
func (l Limits) MayUse(providerID string) bool {
	return slices.Contains(l.Rules.GetProviders(), providerID) ||
		slices.Contains(capability.Types(), providerID) && !slices.Contains(l.Outside, providerID)
}

// Check returns an error for the user unless a component stays within the limits.
func (l Limits) Check(c *pb.Component) error {
	given := &pb.Component{Name: c.GetName(), Spec: fact.WithDefaults(c.GetSpec()), Count: c.GetCount()}
	given.Spec.Grants = capability.Assign(nil, given.GetSpec().GetGrants())
	confined := proto.CloneOf(given)
	beyond := l.Confine(confined)
	for _, r := range given.GetSpec().GetHttp() {
		if !fact.IsInternal(r) && !l.OwnsHost(r.GetHost()) {
			beyond = append(beyond, "the route "+fact.RouteText(r))
		}
	}
	if len(beyond) == 0 && !proto.Equal(given, confined) {
		beyond = []string{"another password, other headers for caches, or shared subjects"}
	}
	return l.refusal(beyond)
}

// CheckGrants returns an error for the user unless an instance of the preview may have grants.
func (l Limits) CheckGrants(grants []*pb.Grant) error {
	_, beyond := l.confineGrants(grants)
	return l.refusal(beyond)
}

func (l Limits) refusal(beyond []string) error {
	if len(beyond) == 0 {
		return nil
	}
	return fmt.Errorf("%s is a preview, so it can't have %.400s; see `wasmatrix app previews %s` for its rules", l.App,
		strings.Join(beyond, ", "), l.Of)
}

// Confine takes from a component what exceeds the limits, except routes, and describes that.
func (l Limits) Confine(c *pb.Component) (leftOut []string) {
	s := c.GetSpec()
	s.PreviewOf, s.PrivateSubjects = l.Of, true
	s.Grants, leftOut = l.confineGrants(s.GetGrants())
	for _, variable := range slices.Sorted(maps.Keys(s.GetSecrets())) {
		if name := s.GetSecrets()[variable]; !fact.NamedAfter(l.App, name) && name != Secrets(l.Of, l.Rules)[variable] {
			delete(s.Secrets, variable)
			leftOut = append(leftOut, "the secret for "+variable)
		}
	}
	if s.GetVolume() != "" && (!l.MayUse(capability.TypeSQL) || !l.MayUse(capability.TypeBlob)) {
		leftOut = append(leftOut, "the volume "+s.GetVolume()+", whose provider is outside of the cluster")
		s.Volume, s.VolumeBytes = "", 0
	}
	if work := l.foreignWork(s); work != "" && c.GetCount() > 0 {
		c.Count, leftOut = 0, append(leftOut, work)
	}
	l.protect(s)
	return leftOut
}

// foreignWork describes what would run the guests of a spec although it must not, or returns "".
func (l Limits) foreignWork(s *pb.InstanceSpec) string {
	switch queue, subject := s.GetQueue(), s.GetOnMessage(); {
	case fact.HasSchedule(s) && !l.Rules.GetSchedules():
		return "the schedule of " + s.GetName()
	case strings.Contains(queue, "/") && !strings.HasPrefix(queue, l.App+"/"):
		return "the jobs of " + queue
	case subject != "" && !l.allows(capability.Subscribe+":"+subject):
		return "the messages of " + subject
	}
	return ""
}

// protect gives the routes of a spec the preview's password.
func (l Limits) protect(s *pb.InstanceSpec) {
	if !fact.ServesHTTP(s) || l.Rules.GetPublic() && s.GetBasicAuth() == "" {
		return
	}
	s.BasicAuth = cmp.Or(l.BasicAuth(), PasswordOf(l.App)) // what has a password in production is never public
	maps.DeleteFunc(s.Headers, func(name, _ string) bool { return strings.EqualFold(name, "Cache-Control") })
	if s.Headers == nil {
		s.Headers = map[string]string{}
	}
	s.Headers["Cache-Control"] = "private, no-cache" // a CDN would serve its copy without the password
}

func (l Limits) confineGrants(grants []*pb.Grant) (kept []*pb.Grant, leftOut []string) {
	for _, g := range capability.Assign(nil, grants) {
		if !l.MayUse(g.GetCapabilityId()) {
			leftOut = append(leftOut, "the provider "+g.GetCapabilityId())
			continue
		}
		restricted := slices.ContainsFunc(g.GetPermissions(), func(p string) bool { return isDomain(p) && l.allows(p) })
		g.Permissions = slices.DeleteFunc(g.GetPermissions(), func(p string) bool {
			if l.allows(p) || p == capability.HTTPAsk && restricted {
				return false
			}
			leftOut = append(leftOut, "the permission "+p)
			return true
		})
		if len(g.GetPermissions()) > 0 {
			kept = append(kept, g)
		}
	}
	return kept, leftOut
}

// allows is stricter than a token for one app: production and its services have public addresses,
// and the copied data may have the passwords for them.
func (l Limits) allows(permission string) bool {
	return slices.Contains(l.Rules.GetPermissions(), permission) ||
		!isRequest(permission) && !isConnection(permission) && scope.Apps{l.App}.Allows(permission)
}

func isDomain(permission string) bool { return strings.HasPrefix(permission, "http:domain:") }
func isRequest(permission string) bool {
	return permission == capability.HTTPAsk || isDomain(permission)
}
func isConnection(permission string) bool { return strings.HasPrefix(permission, "tcp:") }
