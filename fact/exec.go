package fact

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// ExecTimeout is the default time limit of `exec`, and of a release step with a volume.
	ExecTimeout = 5 * time.Minute
	// MaxExecInput limits the standard input of `exec`, in bytes. It travels in one message.
	MaxExecInput = 3 << 20
)

// DataName returns the name after which the volume and the default bucket of a spec are named.
func DataName(s *pb.InstanceSpec) string { return cmp.Or(s.GetActsFor(), s.GetName()) }

// PausesProcess reports whether a spec is for a command that runs once with the volume of a
// process. That process pauses meanwhile.
func PausesProcess(s *pb.InstanceSpec) bool { return BorrowsVolume(s) && !SharesDisk(s) }

// RunsBeside reports whether a spec is for a cron job or a run of `exec` that uses the volume of a
// process while that serves.
func RunsBeside(s *pb.InstanceSpec) bool { return BorrowsVolume(s) && SharesDisk(s) }

// BorrowsVolume reports whether a spec uses the volume of another component.
func BorrowsVolume(s *pb.InstanceSpec) bool {
	return s.GetVolume() != "" && (s.GetExec() || s.GetReleaseStep() || HasSchedule(s))
}

// StepName returns the name under which a volume knows the runs of a step, also those of `exec`.
// It is the same in a clone or a preview.
func StepName(s *pb.InstanceSpec) string {
	name := s.GetName()
	if s.GetExec() {
		name = strings.TrimSuffix(name, ".exec")
	}
	_, component, _ := strings.Cut(name, ".")
	return fmt.Sprintf("%.27s", component) // as much as the name of an exec has in any app
}

// OwnVolume returns the path of a spec's volume, or "" if it has none or uses another one's.
func OwnVolume(s *pb.InstanceSpec) string {
	if BorrowsVolume(s) {
		return ""
	}
	return s.GetVolume()
}

// Follows returns the ids of the instances that a spec replaces, or beside which it runs once.
func Follows(s *pb.InstanceSpec) []string {
	if s.GetActsFor() != "" {
		return s.GetBeside()
	}
	return s.GetReplaces()
}

// VolumeOwner returns the process whose volume a release step or a cron job uses: the one with the
// same path, and among several the one with the same module.
func VolumeOwner(step *pb.InstanceSpec, components []*pb.Component) (*pb.InstanceSpec, error) {
	owners := slices.DeleteFunc(SpecsOf(components), func(s *pb.InstanceSpec) bool { return OwnVolume(s) != step.GetVolume() })
	what := "release step"
	if HasSchedule(step) {
		what = "cron job"
	}
	switch len(owners) {
	case 0:
		return nil, fmt.Errorf("a %s uses the volume of a process, but no process of the app has the volume %s", what, step.GetVolume())
	case 1:
		return owners[0], nil
	}
	owners = slices.DeleteFunc(owners, func(s *pb.InstanceSpec) bool { return s.GetModuleHash() != step.GetModuleHash() })
	if len(owners) != 1 {
		return nil, fmt.Errorf("several processes have a volume at %s: give the %s the module of only one of them, "+
			"or give the others another path or `volume: none`", step.GetVolume(), what)
	}
	return owners[0], nil
}

// LinkCronJobs lets each cron job with a volume act for the process that owns it. [ValidateApp]
// reports the jobs that have none.
func LinkCronJobs(components []*pb.Component) {
	for _, s := range SpecsOf(components) {
		if HasSchedule(s) && BorrowsVolume(s) {
			owner, _ := VolumeOwner(s, components)
			s.ActsFor, s.VolumeBytes, s.WritableFiles = owner.GetName(), owner.GetVolumeBytes(), owner.GetWritableFiles()
		}
	}
}

func validateExec(s *pb.InstanceSpec) error {
	switch name := s.GetActsFor(); {
	case s.GetExec() && (KindOf(s) != Command || !RunsOnce(s)):
		return errors.New("exec runs a program once, so it has no routes, schedule or restarts")
	case name == "":
	case !s.GetExec() && !BorrowsVolume(s), !ValidName(name), AppOf(name) != AppOf(s.GetName()):
		return fmt.Errorf("acts_for %.80q: only exec, and steps and cron jobs with a volume, act for a component of their app", name)
	}
	return nil
}
