package release

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/controlplane/rollout"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// ExecSpec returns the spec for one run of a component's program, with the settings and the grants
// that the component has at the moment.
func (h History) ExecSpec(req *pb.StartExecRequest, records Records, proven func(*pb.Instance) bool) (*pb.InstanceSpec, error) {
	component := req.GetComponent()
	if err := h.checkComponent(component); err != nil {
		return nil, err
	}
	current := h.Current()
	removal := &pb.Release{App: current.GetApp()} // its changes say what runs
	h.PlanProven(removal, records, proven)
	n := slices.IndexFunc(removal.GetChanges(), func(c *pb.Change) bool { return c.GetComponent() == component })
	spec := proto.CloneOf(stillGranted(removal.GetChanges()[n].GetSpecBefore(), current, records))
	switch fact.KindOf(spec) {
	case fact.Command, fact.Process, fact.Scheduled:
	case fact.Static, fact.Redirect:
		return nil, fmt.Errorf("%s has no program", spec.GetName())
	case fact.Handler, fact.Worker:
		return nil, fmt.Errorf("%s only handles requests, jobs or messages; to run its program as a command, "+
			"add a component with the same module, `count: 0` and no route or queue", spec.GetName())
	}
	spec.Http, spec.HttpCheck, spec.Headers, spec.BasicAuth, spec.RateLimit = nil, "", nil, "", ""
	spec.StartTimeout, spec.HttpMaxBodyBytes, spec.UnlessExists = nil, 0, ""
	spec.Args, spec.RunTimeout, spec.UpdateId = nil, req.GetRunTimeout(), current.GetReleaseId()
	owner := actFor(spec, current, records)
	spec.Schedule, spec.SharesDisk = "", req.GetNoPause() && spec.GetVolume() != ""
	spec.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}
	spec.OnPartition = pb.OnPartition_ON_PARTITION_UNSPECIFIED
	spec.Name, spec.Exec, spec.ReleaseStep = fmt.Sprintf("%.59s.exec", spec.GetName()), true, false
	if err := fact.ValidateBeside(spec, owner); err != nil {
		return nil, fmt.Errorf("%w; leave out --no-pause", err)
	}
	return spec, nil
}

// actFor gives a command the data of its own component, or that of the process whose volume it has,
// and returns that one. The time limit ends the process's pause.
func actFor(spec *pb.InstanceSpec, r *pb.Release, records Records) (owner *pb.InstanceSpec) {
	owner = spec
	if fact.BorrowsVolume(spec) {
		owner, _ = fact.VolumeOwner(spec, r.GetComponents()) // checked when the release began
	}
	spec.ActsFor, spec.VolumeBytes, spec.WritableFiles = owner.GetName(), owner.GetVolumeBytes(), owner.GetWritableFiles()
	if live, _ := rollout.Newest(records(owner.GetName())); len(live) > 0 {
		spec.Beside = []string{live[0].GetInstanceId()}
	}
	if spec.GetRunTimeout().AsDuration() == 0 {
		spec.RunTimeout = durationpb.New(fact.ExecTimeout)
	}
	return owner
}

// checkComponent returns an error for the user unless the current release has a component.
func (h History) checkComponent(name string) error {
	var names []string
	for _, c := range h.Current().GetComponents() {
		names = append(names, c.GetName())
	}
	if !slices.Contains(names, name) {
		return fmt.Errorf("%s has no component %.80q; choose one of %.300s", h.Current().GetApp(), name, strings.Join(names, ", "))
	}
	return nil
}
