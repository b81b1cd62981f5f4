package safety

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/api"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var noon = time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)

func hoursAgo(n int) *timestamppb.Timestamp {
	return timestamppb.New(noon.Add(-time.Duration(n) * time.Hour))
}

// world is a healthy cluster of three hosts, and an app with a database and blobs.
type world struct {
	Facts

	app  *pb.App
	spec *pb.InstanceSpec
}

func newWorld() *world {
	nodes := []string{"a", "b", "c"}
	w := &world{spec: &pb.InstanceSpec{Name: "shop.api"}, Facts: Facts{
		Now: noon, Hosts: map[string]string{"a": "1", "b": "2", "c": "3"}, Voters: nodes, Places: map[string][]string{},
		Reaches: map[string]Reach{}, Backup: &pb.BackupStatus{Url: "s3://secret", GoodAt: hoursAgo(0), AgeSeconds: 2},
	}}
	for _, group := range []string{"metadata", "keys", "databases"} {
		w.Copies = append(w.Copies, &pb.DataCopies{Group: group, Good: nodes})
		w.Reaches[group] = Reach{GetReachResponse: &pb.GetReachResponse{Since: hoursAgo(100), Apps: map[string]*pb.AppReach{}}}
	}
	w.app = &pb.App{Name: "shop", Current: 1, Components: []*pb.Component{{Spec: w.spec, Count: 1, Running: 1}}}
	w.Apps = []*pb.App{w.app}
	w.grant("sql", "sql", "raft:")
	w.grant("blob", "blob", "raft:")
	return w
}

func (w *world) grant(id, kind, backend string, permissions ...string) {
	config := map[string]string{"backend": backend}
	w.Providers = append(w.Providers, &pb.Provider{ProviderId: id, ProviderType: kind, Config: config})
	w.Places[id] = []string{"a", "b", "c"}
	w.spec.Grants = append(w.spec.Grants, &pb.Grant{CapabilityId: id, ProviderType: kind, Permissions: permissions})
}

func (w *world) stateless() { w.spec.Grants = nil }
func (w *world) postgres()  { w.grant("pg", "sql", "postgres://db/shop") }
func (w *world) lag() {
	w.Copies[2].Lacking = []*pb.LackingCopy{{Node: "c", Reason: "it is catching up"}}
}
func (w *world) deployedRecently() {
	w.app.Releases = []*pb.Release{{Number: 1, StartedAt: hoursAgo(1)}}
}

func (w *world) shorten(group, app string, hours int) {
	w.Reaches[group].Apps[app] = &pb.AppReach{Since: hoursAgo(hours)}
}

// check compares one answer with the beginning of its text, for each change of the world.
func check(t *testing.T, of func(api.Safety) api.Answer, cases map[string]func(*world)) {
	t.Helper()
	for want, change := range cases {
		w := newWorld()
		change(w)
		a := of(api.FromApp(&pb.App{Safety: Assess(w.Facts, w.app)}).Safety)
		got := fmt.Sprintf("%s: %s.", a.Text(time.Duration.String), a.Reason)
		if beginning, _, _ := strings.Cut(want, " # "); !strings.HasPrefix(got, beginning) || strings.Contains(got, "secret") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAppSurvivesOnlyIfEachPartIsChecked(t *testing.T) {
	check(t, func(s api.Safety) api.Answer { return s.Survives }, map[string]func(*world){
		"yes":                         func(*world) {},
		"yes # without the databases": func(w *world) { w.stateless(); w.lag() },
		"yes # a finished task":       func(w *world) { w.app.Components[0].Running, w.app.Components[0].Completed = 0, true },
		"yes # one of five is dead": func(w *world) {
			w.Voters, w.Hosts["d"] = []string{"a", "b", "c", "d", "e"}, "4"
			for _, c := range w.Copies {
				c.Good = w.Voters[:4]
			}
		},
		"no: the cluster has only one host":   func(w *world) { w.Voters, w.Hosts = w.Voters[:1], map[string]string{"a": "1"} },
		"no: a is the only voter":             func(w *world) { w.Voters = w.Voters[:1] },
		"no: the cluster has only 2 voters":   func(w *world) { w.Voters = w.Voters[:2] },
		"no: the voters a, b are on the same": func(w *world) { w.Hosts["b"] = "1" },
		"no: only 2 of 3 voters have a current copy of the databases (c: it is catching up)": (*world).lag,
		"no: only 2 of 3 voters have a current copy of the metadata (b: it doesn't answer)": func(w *world) {
			delete(w.Hosts, "b")
		},
		"no: only 2 of 3 voters have a current copy of the metadata (a: its disk":  func(w *world) { w.BadDisks = []string{"a"} },
		"no: only 2 of 3 voters have a current copy of the metadata (a: it is set": func(w *world) { w.Aside = []string{"a"} },
		"no: only 2 # data without a grant": func(w *world) {
			w.stateless()
			w.lag()
			w.shorten("databases", "shop", 1)
		},
		"no: only 2 # a volume":            func(w *world) { w.stateless(); w.lag(); w.spec.Volume = "/data" },
		"no: shop.api can't move: full":    func(w *world) { w.Stranded = map[string]string{"shop.api": "full"} },
		"no: no instance of shop.api runs": func(w *world) { w.app.Components[0].Running = 0 },
		"no: shop.api has the restart policy never": func(w *world) {
			w.spec.RestartPolicy = &pb.RestartPolicy{PolicyType: pb.PolicyType_POLICY_TYPE_NEVER}
		},
		"no: provider cache keeps its data in the memory": func(w *world) { w.grant("cache", "kv", "memory:") },
		"no: provider pg runs only on b":                  func(w *world) { w.postgres(); w.Places["pg"] = []string{"b"} },
		"unknown: the server of provider pg":              (*world).postgres,
		"unknown: the contents of blobs are in S3":        func(w *world) { w.BlobsInS3 = true },
		"unknown: c may lack contents":                    func(w *world) { w.Copies[1].LackingBlobs = []string{"c"} },
		"unknown: the leader is still asking":             func(w *world) { w.Copies = nil },
		"not yet: no other host has compiled shop.api":    func(w *world) { w.Unprepared = map[string]bool{"shop.api": true} },
		"yes # another app isn't compiled":                func(w *world) { w.Unprepared = map[string]bool{"blog.api": true} },
		"unknown: no release":                             func(w *world) { w.app.Current = 0 },
	})
}

func TestHistoryReachesAsFarAsItsShortestPart(t *testing.T) {
	check(t, func(s api.Safety) api.Answer { return s.History }, map[string]func(*world){
		"100h0m0s: .":                        func(*world) {},
		"100h0m0s: . # another app":          func(w *world) { w.shorten("keys", "blog", 1) },
		"1h0m0s: . # no data before the app": (*world).deployedRecently,
		"3h0m0s: earlier changes of its databases": func(w *world) {
			w.shorten("keys", "shop", 5)
			w.shorten("databases", "shop", 3)
		},
		"2h0m0s: earlier changes of its keys": func(w *world) { w.shorten("keys", "shop", 2); w.shorten("databases", "shop", 3) },
		"4h0m0s # contents of several apps":   func(w *world) { w.shorten("keys", "", 4) },
		"6h0m0s # a restore always reads the keys": func(w *world) {
			w.spec.Grants, w.Reaches["keys"].Since = w.spec.GetGrants()[:1], hoursAgo(6)
		},
		"100h0m0s # the first key is recent": func(w *world) {
			w.Reaches["keys"].Since, w.Reaches["keys"].Whole = hoursAgo(6), true
		},
		"100h0m0s (partial): a restore skips provider pg.": (*world).postgres,
		"100h0m0s (partial): a restore skips database users": func(w *world) {
			w.grant("more", "sql", "raft:", "sql:database:users")
		},
		"100h0m0s: . # it has created that database": func(w *world) {
			w.grant("more", "sql", "raft:", "sql:database:users")
			w.Reaches["databases"].Apps["shop"] = &pb.AppReach{Created: []string{"users"}}
		},
		"none: only data on the voters":    func(w *world) { w.stateless(); w.postgres() },
		"none: the app has stored no data": func(w *world) { w.Reaches = nil },
		"stateless":                        (*world).stateless,
		"unknown: no leader":               func(w *world) { w.Reaches["databases"] = Reach{Unknown: "no leader"} },
	})
}

func TestBackupCountsOnlyIfItHasTheApp(t *testing.T) {
	check(t, func(s api.Safety) api.Answer { return s.Backup }, map[string]func(*world){
		"2s: .": func(*world) {},
		"2s (partial): the backup lacks the data of provider pg": (*world).postgres,
		"2s (failing): the backup reports an error":              func(w *world) { w.Backup.Error = "secret" },
		"2m0s (failing): the backup is behind":                   func(w *world) { w.Backup.AgeSeconds = 120 },
		"failing: the backup has never": func(w *world) {
			w.Backup.GoodAt, w.Backup.Error = nil, "secret"
		},
		"failing: the app isn't in the backup": func(w *world) {
			w.deployedRecently()
			w.Backup.GoodAt, w.Backup.AgeSeconds = hoursAgo(2), 7200
		},
		"none: the first backup":   func(w *world) { w.Backup.GoodAt = nil },
		"none: the cluster has no": func(w *world) { w.Backup = &pb.BackupStatus{} },
		"unneeded":                 func(w *world) { w.Backup = &pb.BackupStatus{Unneeded: true} },
		"unknown":                  func(w *world) { w.Backup = nil },
	})
}
