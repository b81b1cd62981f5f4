package problem

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/calendar"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// NearlyFull is the share of its quota at which somebody should look after a database or a bucket.
	NearlyFull = 0.8
	// unservedAfter is how long a job may wait in a queue without workers.
	unservedAfter = time.Minute
	// A history is too short below shortHistory, and stays so up to twice that. Its length varies with
	// the traffic.
	shortHistory = 2 * calendar.Day
)

// Data describes what the voters store.
type Data struct {
	Databases []*pb.Database // at least those that are nearly full
	Blobs     []*pb.BlobBucket
	Keys      []*pb.KeyBucket
	Queues    []*pb.Queue
}

// OfData returns what is nearly full, and the queues with dead jobs or jobs that nobody takes. Data
// that nothing uses, such as that of a removed app or a clone, gets only notes.
func OfData(data Data, records []*pb.Instance, apps []api.App) (all List) {
	users := sync.OnceValue(func() []string { return usedNames(records, apps) })
	level := func(name string) string {
		if slices.ContainsFunc(users(), func(pattern string) bool {
			prefix, wild := strings.CutSuffix(pattern, "*")
			return pattern == name || pattern == appOf(name) || wild && strings.HasPrefix(name, prefix)
		}) {
			return Warning
		}
		return Note
	}
	full := func(what, provider, name, link string, used float64) {
		if used >= NearlyFull {
			all.Add(level(name), Quota, provider+"/"+name, link,
				"%s %s has used %.0f%% of its quota: delete data, or raise the quota of provider %s",
				what, name, 100*used, provider).App = appOf(name)
		}
	}
	for _, d := range data.Databases {
		link := "/databases?name=" + url.QueryEscape(d.GetName())
		full("Database", d.GetProviderId(), d.GetName(), link, share(d.GetSizeBytes(), d.GetQuotaBytes()))
	}
	for _, b := range data.Blobs {
		full("Bucket", b.GetProviderId(), b.GetName(), "/blobs", share(b.GetUsedBytes(), b.GetQuotaBytes()))
	}
	for _, b := range data.Keys {
		full("Key-value bucket", b.GetProviderId(), b.GetName(), "", share(b.GetUsedBytes(), b.GetQuotaBytes()))
	}
	for _, q := range data.Queues {
		name, link := q.GetName(), "/queues?name="+url.QueryEscape(q.GetName())
		level := func() string {
			if !strings.Contains(name, "/") { // it belongs to no app
				return Warning
			}
			return level(name)
		}
		if q.GetDead() > 0 {
			all.Add(level(), Job, name+" dead", link,
				"Dead jobs in queue %s: %d. See why with `wasmatrix queue ls --dead %[1]s`, then retry or purge them",
				name, q.GetDead()).App = appOf(name)
		}
		if q.GetHeld() > 0 {
			all.Add(level(), Job, name+" held", link,
				"Held jobs in queue %s: %d. They came with a restore or a load, and may have run before: "+
					"run them with `wasmatrix queue release %[1]s`, or delete them with `wasmatrix queue purge --held %[1]s`",
				name, q.GetHeld()).App = appOf(name)
		}
		if q.GetWorkers() == 0 && q.GetRunning() == 0 && q.GetLag().AsDuration() > unservedAfter {
			p := all.Add(level(), Job, name+" unserved", link,
				"Queue %s has jobs, but no worker: deploy a component with this queue, or purge the jobs", name)
			p.App, p.Grace = appOf(name), durationpb.New(soon) // workers need a moment to find a new leader
			if slices.ContainsFunc(apps, func(a api.App) bool { return holdsBack(a, name) }) {
				p.Level = Note
			}
		}
	}
	return all
}

// usedNames returns the names of apps and instances, and the names and patterns in their grants.
func usedNames(records []*pb.Instance, apps []api.App) (all []string) {
	for _, a := range apps {
		all = append(all, a.Name)
	}
	for _, i := range records {
		if i.GetSpec().GetApp() != "" && !fact.Live(i.GetStatus()) {
			continue
		}
		all = append(all, appOf(cmp.Or(i.GetSpec().GetName(), i.GetInstanceId())))
		for _, g := range i.GetGrants() {
			for _, permission := range g.GetPermissions() {
				for _, prefix := range []string{"sql:database:", "kv:bucket:", "blob:bucket:", "queue:send:"} {
					if name, ok := strings.CutPrefix(permission, prefix); ok {
						all = append(all, name)
					}
				}
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// holdsBack reports whether an app has stopped the workers of its queue on purpose.
func holdsBack(a api.App, queue string) bool {
	return a.Name == appOf(queue) && (isChanging(a) || slices.ContainsFunc(a.Components, func(c api.Component) bool {
		return c.Count == 0 && (c.Queue == queue || a.Name+"/"+c.Queue == queue)
	}))
}

// OfVolumes returns the volumes that are nearly full. used reports what an instance's volume has,
// if its node has said so. Until then, an earlier problem lasts.
func OfVolumes(records []*pb.Instance, used func(*pb.Instance) (uint64, bool), earlier List) (all List) {
	for _, i := range records {
		spec := i.GetSpec()
		if fact.OwnVolume(spec) == "" || !fact.Live(i.GetStatus()) {
			continue
		}
		subject := spec.GetName() + " volume"
		switch bytes, known := used(i); {
		case all.find(Quota, subject) != nil:
		case !known && earlier.find(Quota, subject) != nil:
			all = append(all, proto.CloneOf(earlier.find(Quota, subject)))
		case share(bytes, spec.GetVolumeBytes()) >= NearlyFull:
			all.Add(Warning, Quota, subject, linkTo(i),
				"The volume of %s has used %.0f%% of its %s: delete files, or raise its volume-size",
				spec.GetName(), 100*share(bytes, spec.GetVolumeBytes()), humanize.IBytes(spec.GetVolumeBytes())).App = spec.GetApp()
		}
	}
	return all
}

// OfHistories returns the histories that are much too short on a voter, for lack of room. An
// earlier problem lasts while a voter can't tell yet.
func OfHistories(members []*pb.Member, earlier List) (all List) {
	for _, of := range []string{"databases", "keys", "blobs"} {
		before, shortest, node, unsure := earlier.find(History, of), shortHistory, "", false
		if before != nil {
			shortest *= 2
		}
		for _, m := range members {
			if m.GetRole() == "agent" {
				continue
			}
			unsure = unsure || m.GetVitals().GetUpFor().AsDuration() < settlesIn
			if reach := m.GetVitals().GetDisk().GetFullHistories()[of]; reach != nil && reach.AsDuration() < shortest {
				shortest, node = reach.AsDuration(), m.GetName()
			}
		}
		if node != "" {
			span := humanize.RelTime(time.Time{}, time.Time{}.Add(max(shortest, time.Second)), "", "")
			all.Add(Warning, History, of, "/nodes/"+url.PathEscape(node),
				"The history of the %s reaches back only %s instead of a week: it has used up its disk budget on node %s. "+
					"Enlarge the disk, or change less data", of, strings.TrimSpace(span), node)
		} else if unsure && before != nil {
			all = append(all, proto.CloneOf(before))
		}
	}
	return all
}
