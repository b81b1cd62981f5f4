package api

import (
	"cmp"
	"slices"
	"strings"
	"time"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// App is a deployed app.
type App struct {
	Name string `json:"name"`
	// The number of the last release that succeeded; 0 if none did.
	Release uint32 `json:"release"`
	// The components of that release, or else of the newest one.
	Components []Component `json:"components"`
	// Newest first.
	Releases []Release `json:"releases"`
	// Whether its routes answer with status 503.
	Maintenance bool `json:"maintenance"`
	// Set if the app is a preview of another one.
	Preview *Preview `json:"preview,omitempty"`
	// All its answers are unknown unless the request has asked for them.
	Safety Safety `json:"safety"`
}

// Component is a part of an app.
type Component struct {
	Name         string `json:"name"`
	InstanceName string `json:"instance_name"`
	ModuleHash   string `json:"module_hash"`
	// The image from which the module was pulled, with its digest; empty if there is none.
	Image string `json:"image"`
	// How many instances the release has, and how many run.
	Count    uint32      `json:"count"`
	Running  uint32      `json:"running"`
	HTTP     []HTTPRoute `json:"http"`
	Schedule string      `json:"schedule"`
	// The queue or the subject for whose jobs or messages guests run.
	Queue     string `json:"queue"`
	OnMessage string `json:"on_message"`
	// Whether the instances that don't run are commands that have done their work.
	Completed bool `json:"completed"`
	// Whether it runs once during each release. Its count is 0 then.
	ReleaseStep bool `json:"release_step"`
}

// Release is one change of an app.
type Release struct {
	App       string `json:"app"`
	Number    uint32 `json:"number"`
	ReleaseID string `json:"release_id"`
	// "running", "undoing", "succeeded" or "failed".
	State      string     `json:"state"`
	DeployedBy string     `json:"deployed_by"`
	StartedAt  *time.Time `json:"started_at"`
	EndedAt    *time.Time `json:"ended_at"`
	// The number of the release that a rollback returns to, or 0.
	RollbackTo uint32 `json:"rollback_to"`
	// Scaled is the component whose count is all that the release has changed, or empty.
	Scaled string `json:"scaled,omitempty"`
	// "pause", "resume", "repair" or "restart" if it only stops or starts that release's instances.
	Cause   string   `json:"cause,omitempty"`
	Removal bool     `json:"removal"`
	Changes []Change `json:"changes"`
	// The names of the secrets to which it gives other values.
	Secrets []string `json:"secrets,omitempty"`
	// Why and where it failed, and which components could not return to what ran before.
	ErrorCode        string   `json:"error_code"`
	Error            string   `json:"error"`
	FailedComponent  string   `json:"failed_component"`
	FailedInstanceID string   `json:"failed_instance_id"`
	NotUndone        []string `json:"not_undone"`
	// The user who canceled the release, or empty.
	CanceledBy string `json:"canceled_by"`
	// Why tasks have failed after the release had succeeded, by component.
	FailedTasks map[string]string `json:"failed_tasks"`
	// For a pause or a resume: the moment that the restore was to return to, whether it has also
	// returned to the release RollbackTo, and why it was undone.
	RestoredTo   *time.Time `json:"restored_to,omitempty"`
	WithRelease  bool       `json:"with_release,omitempty"`
	RestoreError string     `json:"restore_error,omitempty"`
}

// Change is what a release does to a component.
type Change struct {
	Component string `json:"component"`
	// "added", "changed" or "removed".
	Kind string `json:"kind"`
	// The settings that differ, such as "module_hash" or "env.MODE".
	Fields      []string `json:"fields"`
	CountBefore uint32   `json:"count_before"`
	Count       uint32   `json:"count"`
}

// FromApp converts an app.
func FromApp(a *pb.App) App {
	app := App{Name: a.GetName(), Release: a.GetCurrent(), Components: []Component{}, Releases: []Release{},
		Maintenance: a.GetMaintenance(), Preview: FromPreview(a.GetPreview()), Safety: fromSafety(a.GetSafety())}
	for _, c := range a.GetComponents() {
		i := FromInstance(&pb.Instance{Spec: c.GetSpec()})
		one := Component{
			Name: c.GetName(), InstanceName: i.Name, ModuleHash: i.ModuleHash, Count: c.GetCount(), Running: c.GetRunning(),
			HTTP: i.HTTP, Schedule: i.Schedule, Completed: c.GetCompleted(), ReleaseStep: c.GetSpec().GetReleaseStep(),
			Image: i.Image, Queue: i.Queue, OnMessage: i.OnMessage,
		}
		if one.ReleaseStep {
			one.Count = 0
		}
		app.Components = append(app.Components, one)
	}
	for _, r := range a.GetReleases() {
		app.Releases = append(app.Releases, FromRelease(r))
	}
	return app
}

// FromRelease converts a release.
func FromRelease(r *pb.Release) Release {
	release := Release{
		App: r.GetApp(), Number: r.GetNumber(), ReleaseID: r.GetReleaseId(),
		State:      strings.ToLower(strings.TrimPrefix(r.GetState().String(), "UPDATE_STATE_")),
		DeployedBy: r.GetDeployedBy(), StartedAt: timeOf(r.GetStartedAt()), EndedAt: timeOf(r.GetEndedAt()),
		RollbackTo: r.GetRollbackTo(), Scaled: r.GetScaled(), Removal: r.GetRemoval(), Changes: []Change{},
		Cause:     strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(r.GetCause().String(), "RELEASE_CAUSE_"), "UNSPECIFIED")),
		ErrorCode: r.GetFailure().GetErrorCode(), Error: r.GetFailure().GetMessage(), FailedComponent: r.GetFailedComponent(),
		FailedInstanceID: r.GetFailure().GetInstanceId(), NotUndone: append([]string{}, r.GetNotUndone()...),
		CanceledBy: r.GetCanceledBy(), FailedTasks: map[string]string{},
		RestoredTo: timeOf(r.GetRestoredTo()), WithRelease: r.GetWithRelease(), RestoreError: r.GetRestoreError(),
		Secrets: r.GetSecrets(),
	}
	for _, task := range r.GetTasks() {
		if task.GetError() != "" {
			release.FailedTasks[task.GetComponent()] = task.GetError()
		}
	}
	for _, c := range r.GetChanges() {
		release.Changes = append(release.Changes, Change{
			Component: c.GetComponent(), Kind: strings.ToLower(strings.TrimPrefix(c.GetKind().String(), "KIND_")),
			Fields: append([]string{}, c.GetFields()...), CountBefore: c.GetCountBefore(), Count: c.GetCount(),
		})
	}
	return release
}

// Word returns the state for people, who would read "running" as the state of the app.
func (r Release) Word() string {
	switch {
	case r.State == "failed" && r.CanceledBy != "":
		return "canceled"
	case len(r.FailedTasks) > 0:
		return "task-failed"
	case r.State != "running":
		return r.State
	case r.Cause == "restore":
		return "restoring"
	case r.Removal:
		return "removing"
	}
	return "deploying"
}

// Newest returns the last release, whatever became of it.
func (a App) Newest() Release {
	if len(a.Releases) == 0 {
		return Release{}
	}
	return a.Releases[0]
}

// Current returns the release that runs, or nil.
func (a App) Current() *Release {
	if n := slices.IndexFunc(a.Releases, func(r Release) bool { return r.Number == a.Release }); n >= 0 {
		return &a.Releases[n]
	}
	return nil
}

// FailedTasks returns why the tasks of the current release have failed, by component.
func (a App) FailedTasks() map[string]string { return cmp.Or(a.Current(), &Release{}).FailedTasks }
