package raftfsm

import (
	"maps"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The keys are spelled out, because logs and snapshots have them. The result is that of a restore
// with the value "saved" over the value "now", then over none, and then without a saved value.
func TestEachKindOfSettingHasItsRulesForBackupsAndRestores(t *testing.T) {
	kept, filled := [3]string{"now", "", "now"}, [3]string{"now", "saved", "now"}
	replaced, joined := [3]string{"saved", "saved", ""}, [3]string{"savednow", "saved", "now"}
	seen := map[*kind]bool{}
	for _, c := range []struct {
		keys     []string
		inBackup bool
		results  [3]string
	}{
		{[]string{
			"release/a/0000000001", "app-restore/a/id", "history.erasures", "preview.removed/a/a-1", "staged-secrets/a", "dns",
			"backup.running", "backup.missed", "node.displaced", "app.completed", "of a later version", "later/name",
		}, false, kept},
		{[]string{
			"update/a", "preview/a-1", "kv.replicas", "sql.replicas", "voters.least", "node.drained/id", "node.removed/id",
			"instances.adopted", "instances.adopted-grants", "app.held/a",
		}, true, kept},
		{[]string{"secret/a.KEY", "alerts", "blob.storage", "preview.key", "cluster.name"}, true, filled},
		{[]string{"preview.rules/a", "providers.seeded", "app.maintenance/a"}, true, replaced},
		{[]string{"restore.bootstrap"}, false, replaced},
		{[]string{"route.hosts"}, true, joined},
	} {
		for _, key := range c.keys {
			with := func(value string) *pb.Metadata {
				f := New()
				f.setLocked(key, value)
				if got := len(f.Backup().GetSettings()) > 0; value != "" && got != c.inBackup {
					t.Errorf("%s: a backup has it: %t", key, got)
				}
				return f.Metadata()
			}
			for n, values := range [][2]string{{"now", "saved"}, {"", "saved"}, {"now", ""}} {
				saved := with(values[1])
				KeepCurrent(with(values[0]), saved)
				if got := saved.GetSettings()[key]; got != c.results[n] {
					t.Errorf("%s: restoring %q over %q gives %q, want %q", key, values[1], values[0], got, c.results[n])
				}
			}
			k, _ := kindOf(key)
			seen[k] = true
		}
	}
	for key, k := range kinds {
		if !seen[k] {
			t.Errorf("this test lacks %s", key)
		}
	}
}

func TestRecordsFollowTheirSettingsAndAreReturnedAsCopies(t *testing.T) {
	f := New()
	put := func(cmd *pb.Command, err error) {
		t.Helper()
		if err == nil {
			err = f.applyLocked(cmd)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	numbers := func(all []*pb.Release) (got []uint32) {
		for _, r := range all {
			got = append(got, r.GetNumber())
		}
		return got
	}
	for _, r := range []*pb.Release{{App: "shop", Number: 9}, {App: "shop", Number: 10}, {App: "shop-1", Number: 3}} {
		put(PutRelease(r))
	}
	put(PutSetting("release/shop/0000000001", "no message"), nil)
	put(PutSetting("release/damaged/0000000001", "no message"), nil)
	f.Releases("shop")[0].Number = 11
	if all, newest := numbers(f.Releases("shop")), numbers(f.NewestReleases()); !slices.Equal(all, []uint32{10, 9}) ||
		!slices.Equal(newest, []uint32{10, 3}) {
		t.Errorf("the releases are %v, and the newest ones %v", all, newest)
	}

	for _, value := range []string{"first", "second"} {
		put(PutSecret(&pb.Secret{Name: "key", Value: value}))
		if got := f.Secret("key").GetValue(); got != value {
			t.Errorf("the secret is %q, want %q", got, value)
		}
	}
	before := f.Metadata()
	put(DropSecret("key"), nil)
	if got := f.Secrets(); len(got) > 0 || f.Secret("key") != nil {
		t.Errorf("the removed secret is in %v", slices.Collect(maps.Keys(got)))
	}
	put(PutSecret(&pb.Secret{Name: "later"}))
	f.resetLocked(before)
	if got := f.Secrets(); len(got) != 1 || !proto.Equal(got["key"], &pb.Secret{Name: "key", Value: "second"}) {
		t.Errorf("after a snapshot, the secrets are %v", got)
	}
}
