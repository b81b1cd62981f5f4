package safety

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftcopy"
	"github.com/wasmatrix/wasmatrix/controlplane/restorer"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Facts is what the leader knows about the cluster at one moment.
type Facts struct {
	Now time.Time // by the clock of the histories
	// Hosts has the host of each live node, by the node's name. BadDisks and Aside have some of these
	// names.
	Hosts           map[string]string
	BadDisks, Aside []string
	Voters          []string
	// Copies is empty while a new leader doesn't know the copies and the instances.
	Copies []*pb.DataCopies
	// Stranded has the components that the loss of a host would stop, by the name of their instances.
	Stranded map[string]string
	// Unprepared has the names of the instances that no other host has compiled yet.
	Unprepared map[string]bool
	Providers  []*pb.Provider
	// Places has the names of the nodes that run each provider, by its id.
	Places map[string][]string
	// BlobsInS3 is set if S3 has the only copy of some contents of replicated blobs.
	BlobsInS3 bool
	Apps      []*pb.App
	// Reaches has those of the keys and of the databases, by the name of their Raft group.
	Reaches map[string]Reach
	Backup  *pb.BackupStatus
}

// Reach is that of a history, or why it is unknown.
type Reach struct {
	*pb.GetReachResponse

	Unknown string
}

// Assess answers the three questions for an app. Its reasons name no other app, and no address or
// error of the backup, so a token for the app may read them.
func Assess(f Facts, app *pb.App) *pb.AppSafety {
	u := usageOf(f, app)
	return &pb.AppSafety{Survives: survives(f, app, u), History: history(f, app, u), Backup: backup(f, app, u)}
}

// Unknown returns the same reason in place of all answers.
func Unknown(reason string) *pb.AppSafety {
	unknown := answer(api.Unknown, "%s", reason)
	return &pb.AppSafety{Survives: unknown, History: unknown, Backup: unknown}
}

func answer(state, format string, args ...any) *pb.SafetyAnswer {
	return &pb.SafetyAnswer{State: state, Reason: fmt.Sprintf(format, args...)}
}

// usage describes where an app has data, or may store some.
type usage struct {
	groups    []string // of Raft, without that of the metadata
	blobs     bool     // replicated ones
	providers []*pb.Provider
	outside   []string // the ids of the providers that store its data, but not on the voters
}

func usageOf(f Facts, app *pb.App) (u usage) {
	granted := map[string]bool{}
	keys := f.Reaches[raftcopy.Keys].GetApps()[app.GetName()] != nil
	databases := f.Reaches[raftcopy.Databases].GetApps()[app.GetName()] != nil
	for _, c := range app.GetComponents() {
		spec := c.GetSpec()
		u.blobs = u.blobs || spec.GetVolume() != ""
		databases = databases || spec.GetVolume() != "" || spec.GetQueue() != "" || fact.RunsObjects(spec)
		for _, g := range spec.GetGrants() {
			granted[g.GetCapabilityId()] = true
		}
	}
	for _, p := range f.Providers {
		if !granted[p.GetProviderId()] {
			continue
		}
		u.providers = append(u.providers, p)
		switch group := capability.GroupOf(p.GetProviderType()); {
		case group == "": // it stores nothing
		case capability.PlacementOf(p) != capability.OnVoters:
			u.outside = append(u.outside, p.GetProviderId())
		case group == capability.DatabasesGroup:
			databases = true
		default:
			keys, u.blobs = true, u.blobs || p.GetProviderType() == capability.TypeBlob
		}
	}
	if keys || u.blobs {
		u.groups = append(u.groups, raftcopy.Keys)
	}
	if databases {
		u.groups = append(u.groups, raftcopy.Databases)
	}
	return u
}

// survives says yes if, without any one host, the cluster has a leader, most voters have the app's
// data, each component and provider of the app has a node, and no start waits for a compiler.
func survives(f Facts, app *pb.App, u usage) *pb.SafetyAnswer {
	if len(f.Copies) == 0 {
		return answer(api.Unknown, "the leader is still asking the nodes")
	}
	if why := cmp.Or(lostQuorum(f, u), lostProvider(f, u), lostComponent(f, app)); why != "" {
		return answer(api.No, "%s", why)
	}
	if app.GetCurrent() == 0 {
		return answer(api.Unknown, "no release has succeeded")
	}
	for _, c := range app.GetComponents() {
		if name := c.GetSpec().GetName(); f.Unprepared[name] {
			a := answer(api.Unknown, "no other host has compiled %s yet, so a failover would wait for that", name)
			a.Pending = true // not a new state, because scripts know the released ones
			return a
		}
	}
	for _, c := range f.Copies {
		if lacking := c.GetLackingBlobs(); u.blobs && len(lacking) > 0 {
			return answer(api.Unknown, "%s may lack contents of blobs; see `wasmatrix status`", lacking[0])
		}
	}
	switch {
	case len(u.outside) > 0:
		return answer(api.Unknown, "the server of provider %s is outside of the cluster, and isn't checked", u.outside[0])
	case u.blobs && f.BlobsInS3:
		return answer(api.Unknown, "the contents of blobs are in S3, which is outside of the cluster, and isn't checked")
	}
	return &pb.SafetyAnswer{State: api.Yes}
}

// lostQuorum returns why the loss of a host would leave a Raft group of the app without a majority.
func lostQuorum(f Facts, u usage) string {
	hosts := map[string]bool{}
	for _, host := range f.Hosts {
		hosts[host] = true
	}
	switch {
	case len(f.Voters) == 1 && len(hosts) > 1:
		return f.Voters[0] + " is the only voter; the cluster needs three"
	case len(hosts) == 1 && len(f.Voters) == 1:
		return "the cluster has only one host"
	}
	for _, c := range f.Copies {
		if c.GetGroup() != raftcopy.Metadata && !slices.Contains(u.groups, c.GetGroup()) {
			continue
		}
		good, lacks := goodVoters(f, c)
		switch most, together := mostOnOneHost(f, good); {
		case len(good)-most > len(f.Voters)/2:
		case len(lacks) > 0:
			return fmt.Sprintf("only %d of %d voters have a current copy of the %s (%s)",
				len(good), len(f.Voters), c.GetGroup(), strings.Join(lacks, "; "))
		case most > 1:
			return fmt.Sprintf("the voters %s are on the same host", strings.Join(together, ", "))
		default:
			return fmt.Sprintf("the cluster has only %d voters, and needs three", len(f.Voters))
		}
	}
	return ""
}

// goodVoters returns the voters that have a current copy of a group, and what the others lack.
func goodVoters(f Facts, c *pb.DataCopies) (good, lacks []string) {
	for _, name := range f.Voters {
		why := "it doesn't answer"
		if n := slices.IndexFunc(c.GetLacking(), func(l *pb.LackingCopy) bool { return l.GetNode() == name }); n >= 0 {
			why = c.GetLacking()[n].GetReason()
		} else if slices.Contains(f.BadDisks, name) {
			why = "its disk hangs or fails"
		} else if slices.Contains(f.Aside, name) {
			why = "it is set aside"
		} else if f.Hosts[name] != "" && slices.Contains(c.GetGood(), name) {
			good = append(good, name)
			continue
		}
		lacks = append(lacks, name+": "+why)
	}
	return good, lacks
}

// mostOnOneHost returns the largest part of some nodes that shares a host.
func mostOnOneHost(f Facts, nodes []string) (count int, together []string) {
	on := map[string][]string{}
	for _, name := range nodes {
		host := f.Hosts[name]
		on[host] = append(on[host], name)
		if len(on[host]) > len(together) {
			together = on[host]
		}
	}
	return len(together), together
}

func lostProvider(f Facts, u usage) string {
	for _, p := range u.providers {
		id := p.GetProviderId()
		places := slices.DeleteFunc(slices.Clone(f.Places[id]), func(name string) bool { return f.Hosts[name] == "" })
		switch most, together := mostOnOneHost(f, places); {
		case capability.PlacementOf(p) == capability.OnOneNode:
			return fmt.Sprintf("provider %s keeps its data in the memory of one node", id)
		case most == 0:
			return fmt.Sprintf("no node runs provider %s", id)
		case most == len(places):
			return fmt.Sprintf("provider %s runs only on %s", id, strings.Join(together, ", "))
		}
	}
	return ""
}

func lostComponent(f Facts, app *pb.App) string {
	for _, c := range app.GetComponents() {
		switch spec, name := c.GetSpec(), c.GetSpec().GetName(); {
		case app.GetCurrent() == 0, c.GetCount() == 0, spec.GetReleaseStep():
		case f.Stranded[name] != "":
			return fmt.Sprintf("%s can't move: %s", name, f.Stranded[name])
		case fact.RunsOnce(spec) && c.GetRunning() > 0:
			return name + " has the restart policy never, so it wouldn't start on another node"
		case !fact.RunsOnce(spec) && c.GetRunning() == 0 && !c.GetCompleted():
			return "no instance of " + name + " runs"
		}
	}
	return ""
}

// history returns the earliest time that `wasmatrix app restore` accepts for all of the app's data.
func history(f Facts, app *pb.App, u usage) *pb.SafetyAnswer {
	switch {
	case len(u.groups) == 0 && len(u.outside) > 0:
		return answer(api.None, "only data on the voters has a history, and not that of provider %s", u.outside[0])
	case len(u.groups) == 0:
		return answer(api.Stateless, "the app stores no data")
	}
	var begins, cut time.Time // the first change of a history that the app uses, and the last loss
	reason := ""
	for _, group := range []string{raftcopy.Keys, raftcopy.Databases} {
		r, used := f.Reaches[group], slices.Contains(u.groups, group)
		if !used && group == raftcopy.Databases { // a restore always reads the history of the keys
			continue
		}
		if r.Unknown != "" {
			return answer(api.Unknown, "%s", r.Unknown)
		}
		since := timeOf(r.GetSince())
		if used && !since.IsZero() && (begins.IsZero() || since.Before(begins)) {
			begins = since
		}
		if !r.GetWhole() && since.After(cut) {
			cut, reason = since, ""
		}
		own := timeOf(r.GetApps()[app.GetName()].GetSince())
		if shared := timeOf(r.GetApps()[""].GetSince()); u.blobs && shared.After(own) {
			own = shared
		}
		if own.After(cut) {
			cut, reason = own, "earlier changes of its "+contents[group]+" were erased, or dropped for lack of room"
		}
	}
	if begins.IsZero() {
		return answer(api.None, "the app has stored no data yet")
	}
	if first := firstDeploy(app); first.After(begins) {
		begins = first
	}
	if begins.After(cut) {
		cut, reason = begins, ""
	}
	a := &pb.SafetyAnswer{State: api.OK, Reason: reason, Time: timestamppb.New(cut), AgeSeconds: max(0, f.Now.Sub(cut).Seconds())}
	if skipped := leftOut(f, app); len(skipped) > 0 {
		a.State, a.Reason = api.Partial, strings.TrimSuffix("a restore skips "+strings.Join(skipped, ", ")+"; "+reason, "; ")
	}
	return a
}

var contents = map[string]string{raftcopy.Keys: "keys, blobs or files", raftcopy.Databases: "databases"}

// leftOut names the data that the app may use, and that a restore doesn't change.
func leftOut(f Facts, app *pb.App) []string {
	change := restorer.Change{Apps: f.Apps, App: app.GetName()}
	for _, name := range f.Reaches[raftcopy.Databases].GetApps()[app.GetName()].GetCreated() {
		if !change.Shared(name) {
			change.Databases = append(change.Databases, &pb.DatabaseComparison{Name: name})
		}
	}
	return change.LeftOut(f.Providers)
}

// firstDeploy returns when the app's first release began, or zero if that is no longer known.
func firstDeploy(app *pb.App) time.Time {
	for _, r := range app.GetReleases() {
		if r.GetNumber() == 1 {
			return timeOf(r.GetStartedAt())
		}
	}
	return time.Time{}
}

func timeOf(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}

// backup describes the continuous backup. The cluster doesn't know which snapshots still exist.
func backup(f Facts, app *pb.App, u usage) *pb.SafetyAnswer {
	const see = "; see `wasmatrix backup status`"
	b := f.Backup
	switch {
	case b == nil:
		return answer(api.Unknown, "the leader is changing")
	case b.GetUrl() == "" && b.GetUnneeded():
		return answer(api.Unneeded, "the cluster is for development")
	case b.GetUrl() == "":
		return answer(api.None, "the cluster has no continuous backup; run `wasmatrix backup start URL`")
	case b.GetGoodAt() == nil && b.GetError() != "":
		return answer(api.Failing, "the backup has never been complete"+see)
	case b.GetGoodAt() == nil:
		return answer(api.None, "the first backup isn't complete yet")
	}
	a := &pb.SafetyAnswer{State: api.OK, Time: b.GetGoodAt(), AgeSeconds: b.GetAgeSeconds()}
	status := api.FromBackup(b)
	switch {
	case status.Lacks():
		a.State, a.Reason = api.Failing, "the backup is behind"+see
	case b.GetError() != "":
		a.State, a.Reason = api.Failing, "the backup reports an error"+see
	case len(u.outside) > 0:
		a.State, a.Reason = api.Partial, "the backup lacks the data of provider "+strings.Join(u.outside, ", ")
	}
	if firstDeploy(app).After(b.GetGoodAt().AsTime()) {
		if a.GetState() != api.Failing {
			return answer(api.None, "the app isn't in the backup yet")
		}
		return answer(api.Failing, "the app isn't in the backup, and %s", a.GetReason())
	}
	return a
}
