package deploy

import (
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Release steps and cron jobs have no volume of their own. They use that of a process.

// declared returns the components as the app file has them, without what their modules tell.
func (r *Resolved) declared() (all []appComponent) {
	for _, from := range r.source.Components {
		if one, err := r.source.component(from, io.Discard); err == nil { // Resolve reports the errors
			all = append(all, one)
		}
	}
	return all
}

// lendVolume gives a Node.js script with a schedule the volume of the app's Node.js server, if it
// has only one. Without the uploads, a script that cleans up would take them all for lost.
func (r *Resolved) lendVolume(job appComponent) {
	spec := job.request.Spec
	if !spec.GetProcess() || !fact.HasSchedule(spec) || !jsbuild.Is(job.request.Module) || job.Text("volume") != "" {
		return
	}
	owners := slices.DeleteFunc(r.declared(), func(one appComponent) bool { return fact.OwnVolume(one.request.Spec) == "" })
	if len(owners) == 1 && jsbuild.Is(owners[0].request.Module) && !spec.GetKeepsSchedule() {
		spec.Volume = owners[0].request.Spec.GetVolume()
	}
}

// ownerOf returns the settings of the process whose volume a component uses, or nil. Both must get
// the same SQLite files, or a step would create an empty database in place of a shipped one.
func (r *Resolved) ownerOf(borrower appComponent) *pb.InstanceSpec {
	if !fact.BorrowsVolume(borrower.request.Spec) {
		return nil
	}
	var all []*pb.Component
	for _, one := range r.declared() {
		all = append(all, one.message())
	}
	owner, _ := fact.VolumeOwner(borrower.request.Spec, all) // Resolve reports the error
	return owner
}

// withoutVolume names the steps and cron jobs that seem to need the volume of a process, and lack
// it. A step would pause a server that it may call, so the app file must ask for that.
func (r *Resolved) withoutVolume() (all []caution) {
	modules, volumes := map[string]string{}, map[string]string{}
	for _, c := range r.source.Components {
		modules[c.Name], volumes[c.Name] = path.Clean(c.Text("module")), c.Text("volume")
	}
	for _, one := range r.Components {
		spec, what, severity := one.GetSpec(), "step", required
		isJob := fact.HasSchedule(spec)
		if !spec.GetReleaseStep() && !isJob || one.GetCount() == 0 || spec.GetVolume()+volumes[one.GetName()] != "" {
			continue
		}
		if isJob {
			what, severity = "cron job", r.levelOfJob(one)
		}
		for _, c := range r.Components {
			volume := fact.OwnVolume(c.GetSpec())
			belongs := modules[c.GetName()] == modules[one.GetName()] || isJob && spec.GetProcess()
			canShare := !isJob || !spec.GetWasiProcess() && !c.GetSpec().GetWasiProcess()
			if volume != "" && belongs && canShare {
				all = append(all, caution{fmt.Sprintf("the %s %s doesn't see the files of %s, and may open other databases; "+
					"give it `process: true` and `volume: %s` to share them, or else `volume: none`",
					what, one.GetName(), c.GetName(), volume), severity})
			}
		}
	}
	return all
}

// levelOfJob returns noted for a cron job that runs without a volume already.
func (r *Resolved) levelOfJob(job *pb.Component) level {
	if slices.ContainsFunc(r.deployed().GetComponents(), func(was *pb.Component) bool {
		return was.GetName() == job.GetName() && was.GetSpec().GetVolume() == ""
	}) {
		return noted
	}
	return required
}
