package preview

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Adapt turns components with the settings of production into those of the preview, and describes
// what they lose. hasSecret reports whether a secret of the preview has a value.
func (l Limits) Adapt(all []*pb.Component, hasSecret func(name string) bool) (leftOut []string) {
	l.moveRoutes(all)
	for _, c := range all {
		s := c.GetSpec()
		l.rename(s)
		l.addHosts(s)
		leftOut = slices.Concat(leftOut, l.chooseSecrets(s, hasSecret), l.Confine(c))
		if leadsAway(s) && c.GetCount() > 0 { // browsers would repeat a POST there
			c.Count, leftOut = 0, append(leftOut, "the redirect to "+s.GetRedirect())
		}
	}
	slices.Sort(leftOut)
	return slices.Compact(leftOut)
}

func leadsAway(s *pb.InstanceSpec) bool {
	to, err := url.Parse(s.GetRedirect())
	return err != nil || to.Host != ""
}

// moveRoutes gives the routes of the shortest host to the preview's main host, with those for all
// hosts. Each other host becomes a further one.
func (l Limits) moveRoutes(all []*pb.Component) {
	main := ""
	for _, s := range slices.DeleteFunc(fact.SpecsOf(all), leadsAway) {
		for _, r := range s.GetHttp() {
			if host := r.GetHost(); host != "" && !fact.IsInternal(r) && (main == "" || len(host) < len(main)) {
				main = strings.ToLower(host)
			}
		}
	}
	servers := map[string]*pb.InstanceSpec{} // by route
	for _, s := range fact.SpecsOf(all) {
		var moved []*pb.HTTPRoute
		for _, r := range s.GetHttp() {
			if host := strings.ToLower(r.GetHost()); !fact.IsInternal(r) {
				first, _, _ := strings.Cut(host, ".")
				further := label(l.App) + "--" + cmp.Or(label(first[:min(len(first), keptOfName)]), "any")
				if r.Host = further + "." + Domain(l.Rules); (host == main || host == "") && !leadsAway(s) {
					r.Host = l.Host()
				}
				for n := 2; cmp.Or(servers[fact.RouteText(r)], s) != s; n++ {
					r.Host = fmt.Sprintf("%s-%d.%s", further, n, Domain(l.Rules))
				}
				servers[fact.RouteText(r)] = s
			}
			if !slices.ContainsFunc(moved, func(other *pb.HTTPRoute) bool { return proto.Equal(other, r) }) {
				moved = append(moved, r)
			}
		}
		s.Http = moved
	}
}

// rename makes a spec use the copies of what it names of production.
func (l Limits) rename(s *pb.InstanceSpec) {
	for _, g := range s.GetGrants() {
		for n, permission := range g.GetPermissions() {
			kind, name := nameIn(permission)
			if g.Permissions[n] = kind + Renamed(name, l.Of, l.App); !Reaches(g.GetPermissions()[n], l.Of) {
				continue
			}
			if strings.HasSuffix(kind, ":database:") || strings.HasSuffix(kind, ":bucket:") { // the copies that its star includes
				g.Permissions = append(g.Permissions, kind+l.App, kind+l.App+".*")
			}
		}
	}
	if strings.Contains(s.GetQueue(), "/") {
		s.Queue = Renamed(s.GetQueue(), l.Of, l.App)
	}
	if name, ok := strings.CutPrefix(s.GetOnMessage(), capability.PrivatePrefix); ok {
		s.OnMessage = capability.PrivatePrefix + Renamed(name, l.Of, l.App)
	}
}

// addHosts gives a spec that uses HTTP or TCP the hosts that the rules allow for that.
func (l Limits) addHosts(s *pb.InstanceSpec) {
	for _, g := range s.GetGrants() {
		requests, connects := slices.ContainsFunc(g.GetPermissions(), isRequest), slices.ContainsFunc(g.GetPermissions(), isConnection)
		for _, p := range l.Rules.GetPermissions() {
			if requests && isDomain(p) || connects && isConnection(p) {
				g.Permissions = append(g.Permissions, p)
			}
		}
	}
}

// chooseSecrets gives each variable a secret of the preview, or else that of the rules, or none.
func (l Limits) chooseSecrets(s *pb.InstanceSpec, hasSecret func(name string) bool) (leftOut []string) {
	given := Secrets(l.Of, l.Rules)
	for variable, name := range s.GetSecrets() {
		switch name = Renamed(name, l.Of, l.App); {
		case name == PasswordOf(l.App): // a Worker gets all secrets that are named after it
			delete(s.Secrets, variable)
		case fact.NamedAfter(l.App, name) && hasSecret(name):
			s.Secrets[variable] = name
		case hasSecret(l.App + "." + variable):
			s.Secrets[variable] = l.App + "." + variable
		case given[variable] != "":
			s.Secrets[variable] = given[variable]
		default:
			delete(s.Secrets, variable)
			leftOut = append(leftOut, "the secret for "+variable)
		}
	}
	return leftOut
}
