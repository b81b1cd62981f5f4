package fact

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Unbound begins the key of a class that is no property of env.
const Unbound = "exports."

// maxObjectBindings limits the bindings of one instance for objects.
const maxObjectBindings = 500

// Class is a class of Durable Objects.
type Class struct {
	App  string // empty for the instance's own
	Name string // of the export
	// Stored is the name under which the class has its ids and its data. A rename keeps it.
	Stored string
}

var classPattern = regexp.MustCompile(`^(?:([\w-]+)/)?([\pL_$][\pL\pN_$]{0,127})(?:@([\pL\pN_$.]{1,140}))?$`)

// ParseClass reads [APP/]CLASS[@STORED].
func ParseClass(text string) (Class, error) {
	m := classPattern.FindStringSubmatch(text)
	if m == nil {
		return Class{}, fmt.Errorf("class %.60q: want the name of an export, such as Room, or APP/Room for that of another app", text)
	}
	return Class{App: m[1], Name: m[2], Stored: cmp.Or(m[3], m[2])}, nil
}

// String returns what [ParseClass] reads.
func (c Class) String() string {
	text := strings.TrimPrefix(c.App+"/"+c.Name, "/")
	if c.Stored != c.Name {
		text += "@" + c.Stored
	}
	return text
}

// AppOf returns the app that instances with a name belong to. Others are an app by themselves.
func AppOf(name string) string {
	app, _, _ := strings.Cut(name, ".")
	return app
}

// BoundClasses returns the classes of a spec with their apps, by binding, or nil. Those of other
// apps are no exports here, so they have no name.
func BoundClasses(s *pb.InstanceSpec) (all map[string]Class) {
	for binding, text := range s.GetObjects() {
		if all == nil {
			all = map[string]Class{}
		}
		c, _ := ParseClass(text) // ValidateSpec returns the error
		if c.App = cmp.Or(c.App, AppOf(s.GetName())); c.App != AppOf(s.GetName()) {
			c.Name = ""
		}
		all[binding] = c
	}
	return all
}

// OwnClasses returns the classes of their own app that some specs name, sorted by name.
func OwnClasses(specs ...*pb.InstanceSpec) (all []Class) {
	for _, s := range specs {
		for _, c := range BoundClasses(s) {
			if c.App == AppOf(s.GetName()) && !slices.Contains(all, c) {
				all = append(all, c)
			}
		}
	}
	slices.SortFunc(all, func(a, b Class) int { return strings.Compare(a.String(), b.String()) })
	return all
}

// SpecsOf returns the specs of components.
func SpecsOf(components []*pb.Component) (all []*pb.InstanceSpec) {
	for _, c := range components {
		all = append(all, c.GetSpec())
	}
	return all
}

// RunsObjects reports whether the instances of a spec belong on the voters, to run objects there.
func RunsObjects(s *pb.InstanceSpec) bool {
	return len(s.GetObjects()) > 0 && KindOf(s) == Handler && len(OwnClasses(s)) > 0
}

func validateObjects(s *pb.InstanceSpec) error {
	switch count := len(s.GetObjects()); {
	case count == 0:
		return nil
	case count > maxObjectBindings:
		return fmt.Errorf("--objects has %d bindings: want at most %d", count, maxObjectBindings)
	case !TraitsOf(s).Guests:
		return errors.New("only scripts have --objects")
	case RunsObjects(s) && len(s.GetConstraints()) > 0:
		return errors.New("--objects run on the voters, beside their databases, so they can't have a --constraint")
	}
	for _, binding := range slices.Sorted(maps.Keys(s.GetObjects())) {
		c, err := ParseClass(s.GetObjects()[binding])
		if err = cmp.Or(err, ValidateAppName(cmp.Or(c.App, AppOf(s.GetName())))); err != nil {
			return fmt.Errorf("--objects %.60s: %w", binding, err)
		}
		if _, taken := s.GetEnv()[binding]; taken || s.GetSecrets()[binding] != "" || binding == "" || len(binding) > MaxVariable {
			return fmt.Errorf("--objects %.60q: a binding needs a name of up to %d bytes that no variable has", binding, MaxVariable)
		}
	}
	return validateClasses(OwnClasses(s))
}

// validateClasses returns an error unless each class has data of its own, under one name.
func validateClasses(all []Class) error {
	seen := map[string]Class{}
	for _, c := range all {
		for _, key := range []string{c.Name, c.Prefix()} {
			if other, taken := seen[key]; taken {
				return fmt.Errorf("--objects: %s and %s would share their name or their data; write each class in one way", other, c)
			}
			seen[key] = c
		}
	}
	return nil
}
