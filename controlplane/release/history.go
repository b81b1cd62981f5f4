package release

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// Kept is how many releases of an app are kept. The current one is kept even if it is older.
	Kept = 20
	// KeptModules is for how many successful releases the modules and files are kept.
	KeptModules = 5
	// keptRestarts is how many restarts and scales are kept in addition, so that they push out no
	// other release.
	keptRestarts = 5
	// keptRestores is the same for restores, each with a pause and a resume.
	keptRestores = 10
)

// History holds the releases of an app, newest first. Only the newest one can be in progress.
type History []*pb.Release

// InProgress reports whether the leader still works on a release.
func InProgress(r *pb.Release) bool {
	return r.GetState() == pb.UpdateState_UPDATE_STATE_RUNNING || r.GetState() == pb.UpdateState_UPDATE_STATE_UNDOING
}

func succeeded(r *pb.Release) bool { return r.GetState() == pb.UpdateState_UPDATE_STATE_SUCCEEDED }

func (h History) first(matches func(*pb.Release) bool) *pb.Release {
	if n := slices.IndexFunc(h, matches); n >= 0 {
		return h[n]
	}
	return nil
}

// Current returns the last release that succeeded, or nil.
func (h History) Current() *pb.Release { return h.first(succeeded) }

// Active returns the release in progress, or nil.
func (h History) Active() *pb.Release { return h.first(InProgress) }

// NewestID returns the id of the newest release, or "".
func (h History) NewestID() string {
	return h.first(func(*pb.Release) bool { return true }).GetReleaseId()
}

// Find returns the release with an id, or nil.
func (h History) Find(id string) *pb.Release {
	return h.first(func(r *pb.Release) bool { return r.GetReleaseId() == id })
}

// Has reports whether one of the releases has a component.
func (h History) Has(component string) bool {
	return h.first(func(r *pb.Release) bool { return componentOf(r, component) != nil }) != nil
}

// Target returns the release with a number for a rollback. For 0, that is the last one that
// succeeded with other components or secrets than the current one, apart from later scaling.
func (h History) Target(number uint32) (*pb.Release, error) {
	if number == 0 {
		h = h.beforeScaling()
	}
	r := h.first(func(r *pb.Release) bool {
		return r.GetNumber() == number || number == 0 && succeeded(r) && !h.stillRuns(r)
	})
	switch {
	case r == nil && number == 0:
		return nil, fmt.Errorf("there is no earlier release to return to")
	case r == nil:
		return nil, fmt.Errorf("there is no release %d among the last %d", number, Kept)
	case !succeeded(r):
		return nil, fmt.Errorf("release %d has failed", number)
	}
	return r, nil
}

// Repeats reports whether the next release would deploy the same as the one in progress.
func (h History) Repeats(next *pb.Release) bool { return !next.GetRemoval() && alike(h.Active(), next) }

// Expired returns the releases that are no longer kept.
func (h History) Expired() (all []*pb.Release) {
	restarts, restores, others := keptRestarts, 2*keptRestores, Kept
	for _, r := range h {
		room := &others
		if r.GetCause() == Restart || r.GetScaled() != "" {
			room = &restarts
		} else if r.GetCause() == Pause || r.GetCause() == Resume && !setsCode(r) {
			room = &restores
		}
		if *room--; *room < 0 && r != h.Current() {
			all = append(all, r)
		}
	}
	return all
}

// Stored returns the hashes of the modules and files that must be kept, each with the number of the
// newest release that needs it.
func (h History) Stored() map[string]uint32 {
	stored, left := map[string]uint32{}, KeptModules
	for _, r := range h {
		if succeeded(r) && left > 0 {
			if r.GetCause() == 0 && r.GetScaled() == "" { // the others repeat one
				left--
			}
		} else if !InProgress(r) {
			continue
		}
		for _, spec := range specs(r) {
			for _, hash := range fact.Stored(spec) {
				stored[hash] = max(stored[hash], r.GetNumber())
			}
		}
	}
	return stored
}

// Claims returns the specs whose routes belong to the app, whether or not their instances run. A
// release in progress may succeed or be undone, and a pause returns to what ran before it.
func (h History) Claims() (all []*pb.InstanceSpec) {
	for _, c := range h.Current().GetComponents() {
		all = append(all, c.GetSpec())
	}
	if h.Paused() || h.Active() != nil {
		all = append(all, specs(h[0])...)
	}
	return all
}

func specs(r *pb.Release) (all []*pb.InstanceSpec) {
	for _, c := range r.GetComponents() {
		all = append(all, c.GetSpec())
	}
	for _, c := range r.GetChanges() {
		if c.GetSpecBefore() != nil {
			all = append(all, c.GetSpecBefore())
		}
	}
	return all
}

// Shown returns a copy of a release without the values of environment variables, which often are
// secret.
func Shown(r *pb.Release) *pb.Release {
	r = proto.CloneOf(r)
	for _, spec := range specs(r) {
		for name := range spec.GetEnv() {
			spec.Env[name] = ""
		}
	}
	return r
}

func alike(a, b *pb.Release) bool {
	return slices.EqualFunc(a.GetComponents(), b.GetComponents(), func(a, b *pb.Component) bool { return proto.Equal(a, b) })
}

// componentOf returns the component of a release with a name, or nil.
func componentOf(r *pb.Release, name string) *pb.Component {
	for _, c := range r.GetComponents() {
		if c.GetName() == name {
			return c
		}
	}
	return nil
}
