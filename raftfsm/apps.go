package raftfsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// releaseName returns a name that sorts like the numbers within an app.
func releaseName(r *pb.Release) string { return fmt.Sprintf("%s/%010d", r.GetApp(), r.GetNumber()) }

// PutRelease returns the command that stores a release.
func PutRelease(r *pb.Release) (*pb.Command, error) { return releases.put(releaseName(r), r) }

// DropRelease returns the command that removes a release.
func DropRelease(r *pb.Release) *pb.Command { return releases.drop(releaseName(r)) }

// Releases returns the releases of an app, newest first.
func (f *FSM) Releases(app string) []*pb.Release {
	return slices.SortedFunc(maps.Values(releases.below(f, app+"/")), func(a, b *pb.Release) int {
		return cmp.Compare(b.GetNumber(), a.GetNumber())
	})
}

// NewestReleases returns the newest release of each app, sorted by app.
func (f *FSM) NewestReleases() (all []*pb.Release) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	newest := map[string]string{} // by app
	for name := range f.records[releases.kind] {
		app, _, _ := strings.Cut(name, "/")
		newest[app] = max(newest[app], name)
	}
	for _, app := range slices.Sorted(maps.Keys(newest)) {
		if r := releases.copyLocked(f, newest[app]); r != nil {
			all = append(all, r)
		}
	}
	return all
}

// Apps returns all apps with their releases, sorted by name.
func (f *FSM) Apps() (all []*pb.SavedApp) {
	for _, newest := range f.NewestReleases() {
		if history := f.Releases(newest.GetApp()); len(history) > 0 {
			all = append(all, &pb.SavedApp{Name: newest.GetApp(), Releases: history})
		}
	}
	return all
}

// PutUpdate returns the command that stores the last update of a name. It replaces the one before.
func PutUpdate(u *pb.Update) (*pb.Command, error) { return updates.put(u.GetName(), u) }

// DropUpdate returns the command that removes the update of a name.
func DropUpdate(name string) *pb.Command { return updates.drop(name) }

// Update returns the last update of a name, or nil.
func (f *FSM) Update(name string) *pb.Update { return updates.get(f, name) }

// Updates returns the last update of each name, in no particular order.
func (f *FSM) Updates() []*pb.Update { return slices.Collect(maps.Values(updates.below(f, ""))) }

func restoreName(r *pb.Restore) string { return r.GetApp() + "/" + r.GetRestoreId() }

// PutAppRestore returns the command that stores a restore or a clone.
func PutAppRestore(r *pb.Restore) (*pb.Command, error) { return appRestores.put(restoreName(r), r) }

// DropAppRestore returns the command that removes a restore.
func DropAppRestore(r *pb.Restore) *pb.Command { return appRestores.drop(restoreName(r)) }

// AppRestores returns the restores and clones of all apps, newest first.
func (f *FSM) AppRestores() []*pb.Restore { return f.restoresBelow("") }

// ActiveRestore returns the restore or clone in progress that changes an app's data, or nil.
func (f *FSM) ActiveRestore(app string) *pb.Restore {
	for _, r := range f.restoresBelow(app + "/") {
		if r.GetPhase() != pb.Restore_PHASE_ENDED {
			return r
		}
	}
	return nil
}

func (f *FSM) restoresBelow(prefix string) []*pb.Restore {
	return slices.SortedFunc(maps.Values(appRestores.below(f, prefix)), func(a, b *pb.Restore) int {
		return b.GetStartedAt().AsTime().Compare(a.GetStartedAt().AsTime())
	})
}

// PutErasures returns the command that stores what the voters must remove from their histories.
func PutErasures(all *pb.Erasures) (*pb.Command, error) { return erasures.put("", all) }

// Erasures returns what the voters must remove from their histories.
func (f *FSM) Erasures() *pb.Erasures { return cmp.Or(erasures.get(f, ""), &pb.Erasures{}) }

// PutPreview returns the command that stores a preview.
func PutPreview(p *pb.Preview) (*pb.Command, error) { return previews.put(p.GetApp(), p) }

// DropPreview returns the command that removes the record of a preview.
func DropPreview(app string) *pb.Command { return previews.drop(app) }

// Preview returns the preview that has this name as an app, or nil.
func (f *FSM) Preview(app string) *pb.Preview { return previews.get(f, app) }

// Previews returns all previews, sorted by app.
func (f *FSM) Previews() []*pb.Preview {
	return slices.SortedFunc(maps.Values(previews.below(f, "")), func(a, b *pb.Preview) int {
		return strings.Compare(a.GetApp(), b.GetApp())
	})
}

func removedName(p *pb.Preview) string { return p.GetOf() + "/" + p.GetApp() }

// PutRemovedPreview returns the command that stores a preview whose data may still be in the
// histories.
func PutRemovedPreview(p *pb.Preview) (*pb.Command, error) {
	return removedPreviews.put(removedName(p), p)
}

// DropRemovedPreview returns the command that forgets such a preview.
func DropRemovedPreview(p *pb.Preview) *pb.Command { return removedPreviews.drop(removedName(p)) }

// RemovedPreviews returns all such previews.
func (f *FSM) RemovedPreviews() []*pb.Preview {
	return slices.Collect(maps.Values(removedPreviews.below(f, "")))
}

// PutPreviewRules returns the command that stores the rules of an app, or deletes empty ones.
func PutPreviewRules(app string, rules *pb.PreviewRules) (*pb.Command, error) {
	return previewRules.put(app, rules)
}

// PreviewRules returns the rules of the apps that have had previews or rules, by app.
func (f *FSM) PreviewRules() map[string]*pb.PreviewRules { return previewRules.below(f, "") }
