package deploy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// access is something with a name that a component may use. The name may end with a star.
type access struct{ kind, name string }

// The kinds of access, as users write them before the name.
const (
	toDatabase  = "sql:database:"
	toKeys      = "kv:bucket:"
	toBlobs     = "blob:bucket:"
	toSend      = capability.QueueSendTo
	toPublish   = capability.Publish + ":" + capability.PrivatePrefix
	toSubscribe = capability.Subscribe + ":" + capability.PrivatePrefix
	toReceive   = "on-message: " + capability.PrivatePrefix
	toWork      = "queue: "
	toSecret    = "secret: "
)

func (a access) String() string { return a.kind + a.name }

// accessOf returns what some components of an app name. The queues of workers have their full
// names.
func accessOf(app string, components []*pb.Component) (all []access) {
	for _, c := range components {
		if q, err := capability.ParseQueue(app, c.GetSpec().GetQueue()); err == nil {
			all = append(all, access{toWork, q.Full()})
		}
		if name, ok := strings.CutPrefix(c.GetSpec().GetOnMessage(), capability.PrivatePrefix); ok {
			all = append(all, access{toReceive, name})
		}
		for _, name := range fact.SecretsOf(c.GetSpec()) {
			all = append(all, access{toSecret, name})
		}
	}
	for _, p := range permissionsOf(components) {
		for _, kind := range []string{toDatabase, toKeys, toBlobs, toSend, toPublish, toSubscribe} {
			if name, ok := strings.CutPrefix(p, kind); ok {
				all = append(all, access{kind, name})
			}
		}
	}
	slices.SortFunc(all, func(a, b access) int { return strings.Compare(a.String(), b.String()) })
	return slices.Compact(all)
}

func permissionsOf(components []*pb.Component) (all []string) {
	for _, c := range components {
		for _, g := range c.GetSpec().GetGrants() {
			all = append(all, g.GetPermissions()...)
		}
	}
	return all
}

// covers reports whether the access includes a name.
func (a access) covers(name string) bool {
	prefix, open := strings.CutSuffix(a.name, "*")
	return a.name == name || open && strings.HasPrefix(name, prefix)
}

// within reports whether all that the access includes is named after an app.
func (a access) within(app string) bool {
	return a.name == app || strings.HasPrefix(a.name, app+".") || strings.HasPrefix(a.name, app+"/")
}

// foreignAccess names what the app would begin to use of other apps.
func (r *Resolved) foreignAccess() (all []caution, err error) {
	app := r.source.App
	before := accessOf(app, r.deployed().GetComponents())
	for _, a := range accessOf(app, r.Components) {
		if a.within(app) || slices.Contains(before, a) {
			continue
		}
		owners, unknown := r.ownersOf(a)
		err = cmp.Or(err, unknown)
		if len(owners) > 0 {
			text := fmt.Sprintf("%s gets what belongs to %.200s, through %s", app, strings.Join(owners, ", "), a)
			all = append(all, caution{text, required})
		}
	}
	return all, err
}

// ownersOf returns the other apps whose data, jobs or secrets an access includes.
func (r *Resolved) ownersOf(a access) (owners []string, err error) {
	if strings.IndexAny(a.name, "*>") == 0 {
		return []string{"all other apps"}, nil
	} else if database, _, ok := strings.Cut(a.name, "/"); ok {
		return []string{database}, nil
	}
	for _, other := range r.apps {
		name := other.GetName()
		shared := func(b access) bool {
			return b.kind == a.kind && b.name != "*" && (a.covers(b.name) || b.covers(a.name))
		}
		if a.within(name) || a.covers(name) || slices.ContainsFunc(accessOf(name, other.GetComponents()), shared) {
			owners = append(owners, name)
		}
	}
	if a.kind == toDatabase { // their apps may have been removed
		var databases []*pb.Database
		databases, err = r.databases()
		for _, d := range databases {
			if a.covers(d.GetName()) && d.GetOwner() != capability.Operator {
				owners = append(owners, d.GetOwner())
			}
		}
	}
	slices.Sort(owners)
	return slices.DeleteFunc(slices.Compact(owners), func(name string) bool { return name == r.source.App || name == "" }), err
}

// scopeSubjects keeps the messages of an app within it, unless its file says otherwise. It returns
// an error if that would cut off whoever exchanges messages with the current release.
func (r *Resolved) scopeSubjects() error {
	private := r.source.PrivateSubjects
	if private == nil {
		private = new(usesSubjects(r.Components)) // other apps need no new instances for it
		if *private && usesSubjects(r.deployed().GetComponents()) {
			return rpc.Errorf(rpc.InvalidRequest,
				"%s shares its subjects with other apps and NATS clients, but its file doesn't say so. "+
					"Nothing was changed; set private-subjects to true to keep its messages within the app, or to false to share them",
				r.source.App)
		}
	}
	for _, c := range r.Components {
		c.Spec.PrivateSubjects = *private
	}
	return nil
}

// usesSubjects reports whether components use subjects that private-subjects would make private.
func usesSubjects(components []*pb.Component) bool {
	all := slices.Concat(subjectsOf(components, capability.Publish), subjectsOf(components, capability.Subscribe))
	return slices.ContainsFunc(all, func(s subject) bool { return !capability.Reserved(s.pattern) })
}

// sharedSubjects names the other apps whose guests would get the app's messages, or send it theirs.
func (r *Resolved) sharedSubjects() (all []caution) {
	for _, other := range r.apps {
		subject := cmp.Or(heard(r.Components, other.GetComponents()), heard(other.GetComponents(), r.Components))
		if subject != "" && other.GetName() != r.source.App {
			all = append(all, caution{text: fmt.Sprintf("%s and %s share the messages of %s; `private-subjects: true` in an app file "+
				"keeps them within that app", r.source.App, other.GetName(), subject)})
		}
	}
	return all
}

// heard describes a subject on which some components may reach others, or returns "".
func heard(senders, receivers []*pb.Component) string {
	receiving := subjectsOf(receivers, capability.Subscribe)
	for _, sent := range subjectsOf(senders, capability.Publish) {
		for _, received := range receiving {
			switch {
			case sent.provider != received.provider || !capability.SubjectsOverlap(sent.pattern, received.pattern):
			case sent.pattern != ">":
				return sent.pattern
			case received.pattern != ">":
				return received.pattern
			default:
				return "all subjects"
			}
		}
	}
	return ""
}

type subject struct{ provider, pattern string }

// subjectsOf returns the public subjects for which components have a permission.
func subjectsOf(components []*pb.Component, permission string) (all []subject) {
	for _, c := range components {
		spec := c.GetSpec()
		if spec.GetPrivateSubjects() {
			continue
		}
		if permission == capability.Subscribe && spec.GetOnMessage() != "" {
			all = append(all, subject{capability.TypeMessaging, spec.GetOnMessage()})
		}
		for _, g := range spec.GetGrants() {
			for _, p := range g.GetPermissions() {
				if rest, ok := strings.CutPrefix(p, permission); ok {
					all = append(all, subject{g.GetCapabilityId(), cmp.Or(strings.TrimPrefix(rest, ":"), ">")})
				}
			}
		}
	}
	return all
}
