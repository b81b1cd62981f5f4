package fact

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Limits for apps. They keep releases small, because each voter has them in its memory.
const (
	MaxComponents   = 500
	MaxCount        = 1000 // instances of one component; placing each of them looks at all others
	MaxAppInstances = 10_000
	MaxAppBytes     = 128 << 10 // the settings of all components together
)

// AppNamePattern matches the names of apps and of components. They have no dots, because a dot
// joins them.
const AppNamePattern = `^[a-zA-Z0-9]([a-zA-Z0-9_-]{0,29}[a-zA-Z0-9])?$`

var appNamePattern = regexp.MustCompile(AppNamePattern)

// NamedAfter reports whether a database or a bucket has the name APP or APP.NAME.
func NamedAfter(app, name string) bool {
	rest, ok := strings.CutPrefix(name, app)
	return ok && app != "" && (rest == "" || rest[0] == '.')
}

// ComponentName returns the name of the instances of an app's component.
func ComponentName(app, component string) string { return app + "." + component }

// ValidateAppName returns an error for the user unless an app or a component can have a name.
func ValidateAppName(name string) error {
	if !appNamePattern.MatchString(name) {
		return fmt.Errorf("name %q: want 1 to 31 letters, digits, dashes or underscores, with a letter or digit at both ends", name)
	}
	return nil
}

// ComponentError reports an invalid component.
type ComponentError struct {
	Component string
	Err       error
}

func (e *ComponentError) Error() string { return fmt.Sprintf("component %s: %s", e.Component, e.Err) }

func (e *ComponentError) Unwrap() error { return e.Err }

// ValidateApp returns an error for the user if an app can't have these components.
func ValidateApp(app string, components []*pb.Component) error {
	if err := ValidateAppName(app); err != nil {
		return fmt.Errorf("app %w", err)
	}
	if len(components) == 0 || len(components) > MaxComponents {
		return fmt.Errorf("%d components: want 1 to %d", len(components), MaxComponents)
	}
	var instances uint64
	size, names, routes := 0, map[string]bool{}, map[string]string{}
	for _, c := range components {
		if names[c.GetName()] {
			return &ComponentError{c.GetName(), errors.New("another component has the same name")}
		}
		if err := validateComponent(app, c); err != nil {
			return &ComponentError{c.GetName(), err}
		}
		spec := WithDefaults(c.GetSpec())
		if err := validateBorrower(spec, components); err != nil {
			return &ComponentError{c.GetName(), err}
		}
		for _, r := range spec.GetHttp() {
			if other := routes[RouteText(r)]; other != "" {
				return &ComponentError{c.GetName(), fmt.Errorf("component %s already serves the route %s", other, RouteText(r))}
			}
			routes[RouteText(r)] = c.GetName()
		}
		names[c.GetName()], instances, size = true, instances+uint64(c.GetCount()), size+proto.Size(spec)
	}
	if instances > MaxAppInstances {
		return fmt.Errorf("%d instances: an app has at most %d", instances, MaxAppInstances)
	}
	if size > MaxAppBytes {
		return fmt.Errorf("the settings take %d bytes: at most %d; put large values into files or secrets", size, MaxAppBytes)
	}
	return validateClasses(OwnClasses(SpecsOf(components)...))
}

func validateBorrower(s *pb.InstanceSpec, components []*pb.Component) error {
	if !BorrowsVolume(s) {
		return nil
	}
	owner, err := VolumeOwner(s, components)
	if err != nil {
		return err
	}
	if err := ValidateBeside(s, owner); err != nil {
		return fmt.Errorf("%w; set `volume: none` for the cron job", err)
	}
	return nil
}

func validateComponent(app string, c *pb.Component) error {
	if err := ValidateAppName(c.GetName()); err != nil {
		return err
	}
	switch s, name := c.GetSpec(), ComponentName(app, c.GetName()); {
	case s.GetName() != name:
		return fmt.Errorf("its spec must have the name %q", name)
	case len(s.GetReplaces()) > 0 || s.GetPrevious() != nil || s.GetUpdateId() != "" || s.GetTryFirst() || s.GetApp() != "",
		len(s.GetEarlierFiles()) > 0 || s.GetRelease() > 0 || s.GetHasServed():
		return errors.New("only the leader sets replaces, previous, update_id, try_first, has_served, app, earlier_files and release")
	case s.GetExec() || s.GetActsFor() != "" && !RunsBeside(s) || len(s.GetBeside()) > 0,
		s.GetSharesDisk() || s.GetCopy() > 0 || s.GetCopies() > 0:
		return errors.New("only the leader sets exec, acts_for, beside, shares_disk, copy and copies")
	case s.GetReleaseStep() && c.GetCount() > 1:
		return fmt.Errorf("count %d: a release step runs once", c.GetCount())
	case c.GetCount() > MaxCount:
		return fmt.Errorf("count %d: want at most %d", c.GetCount(), MaxCount)
	case HasSchedule(s) && c.GetCount() > 1:
		return fmt.Errorf("count %d: a schedule runs one guest at a time", c.GetCount())
	}
	spec := WithDefaults(c.GetSpec())
	if err := ValidateSpec(spec); err != nil {
		return err
	}
	return ValidateCopies(spec, int(c.GetCount()))
}
