package scope

import (
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// CheckRelease returns an error if a release would reach beyond the apps in a way that the current
// one doesn't. current may be nil. routed has the instances and components that own routes.
func (apps Apps) CheckRelease(next, current *pb.Release, routed []*pb.Instance) error {
	if len(apps) == 0 {
		return nil
	}
	var hosts, allowed []string
	for _, i := range routed {
		for _, r := range i.GetSpec().GetHttp() {
			if !apps.Own(i.GetSpec().GetApp()) && !slices.Contains(hosts, r.GetHost()) && !fact.IsInternal(r) {
				hosts = append(hosts, r.GetHost())
			}
		}
	}
	for _, c := range current.GetComponents() {
		allowed = append(allowed, apps.beyond(c.GetSpec(), hosts)...)
	}
	for _, c := range next.GetComponents() {
		for _, what := range apps.beyond(fact.WithDefaults(c.GetSpec()), hosts) {
			if !slices.Contains(allowed, what) {
				return apps.refusal("can't give component %s %s; change that, or deploy it once with a token for the whole cluster",
					c.GetName(), what)
			}
		}
	}
	return nil
}

// beyond describes all that lets the guests of a spec affect other apps, which serve some hosts.
func (apps Apps) beyond(spec *pb.InstanceSpec, hosts []string) (all []string) {
	add := func(within bool, what string) {
		if !within {
			all = append(all, what)
		}
	}
	for _, r := range spec.GetHttp() {
		shared := slices.ContainsFunc(hosts, func(h string) bool { return includes(h, r.GetHost()) || includes(r.GetHost(), h) })
		add(!shared || fact.IsInternal(r), "the route "+fact.RouteText(r)+", whose host another app serves")
	}
	for _, name := range fact.SecretsOf(spec) {
		add(apps.Own(name), "the secret "+name+", which isn't named APP.NAME")
	}
	add(!strings.Contains(spec.GetQueue(), "/") || apps.Own(spec.GetQueue()), "the jobs of "+spec.GetQueue())
	permits := func(p string) {
		add(apps.Allows(p), "the permission "+p)
		add(!strings.HasPrefix(p, "msg:") || spec.GetPrivateSubjects(), "the permission "+p+" without private-subjects")
	}
	if subject := spec.GetOnMessage(); subject != "" {
		permits(capability.Subscribe + ":" + subject)
	}
	for _, g := range capability.Assign(nil, spec.GetGrants()) {
		// Other providers lead to servers and networks where names keep nothing apart.
		add(slices.Contains(capability.Types(), g.GetCapabilityId()),
			"the grant "+g.GetCapabilityId()+"="+strings.Join(g.GetPermissions(), ","))
		for _, p := range g.GetPermissions() {
			permits(p)
		}
	}
	return all
}

// includes reports whether the host of a route includes that of another one.
func includes(outer, inner string) bool {
	suffix, open := strings.CutPrefix(outer, "*")
	return outer == "" || outer == inner || open && strings.HasSuffix(inner, suffix)
}

// Allows reports whether a permission stays within the apps and the public internet.
func (apps Apps) Allows(permission string) bool {
	parts := strings.SplitN(permission, ":", 3)
	if len(parts) < 3 { // without a name, it is about the instance's own data
		return true
	}
	switch name := parts[2]; parts[0] + ":" + parts[1] {
	case "sql:database", "kv:bucket", "blob:bucket", "queue:send", "http:app":
		return apps.Own(name)
	case "http:component":
		return true
	case "http:domain", "tcp:connect": // an exact host may have a private address
		return strings.HasPrefix(name, "*")
	case capability.Publish, capability.Subscribe:
		private, ok := strings.CutPrefix(name, capability.PrivatePrefix)
		return !capability.Reserved(name) || ok && apps.Own(private)
	}
	return false
}
