package scope

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

var shop = Apps{"shop", "pr-*"}

func releaseWith(t *testing.T, settings string) *pb.Release {
	t.Helper()
	r := &pb.Release{}
	if err := prototext.Unmarshal([]byte("components {spec {"+settings+"}}"), r); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestReleaseStaysWithinItsAppsOrWhatItHad(t *testing.T) {
	grant := func(id, p string) string { return "grants {capability_id: '" + id + "' permissions: '" + p + "'}" }
	route := func(host string) string { return "http {host: '" + host + "' path: '/a'}" }
	const private = " private_subjects: true"
	routed := []*pb.Instance{
		{Spec: &pb.InstanceSpec{App: "bank", Http: []*pb.HTTPRoute{{Host: "www.bank.test"}, {Host: "*.cdn.test"}}}},
		{Spec: &pb.InstanceSpec{App: "pr-1", Http: []*pb.HTTPRoute{{Host: "shop.test"}}}},
	}
	for _, settings := range []string{
		grant("sql", "sql:write"), grant("sql", "sql:database:shop.*"), grant("kv", "kv:bucket:pr-*"), route("shop.test"),
		grant("queue", "queue:send:pr-7/mail"), grant("http", "http:domain:*.example.com"), grant("messaging", "msg:publish") + private,
		"queue: 'mail'", "on_message: '$APP.pr-1.>'" + private, "secrets {key: 'K' value: 'shop.K'}",
	} {
		if err := shop.CheckRelease(releaseWith(t, settings), nil, routed); err != nil {
			t.Errorf("%s: %v", settings, err)
		}
	}
	for _, settings := range []string{
		grant("sql", "sql:database:*"), grant("sql", "sql:database:shop*"), grant("blob", "blob:bucket:shop2"),
		grant("kv", "kv:bucket:pr*"), grant("queue", "queue:send:mail"), grant("mysql", "sql:read"), grant("messaging", "msg:publish"),
		grant("http", "http:domain:db.test"), grant("tcp", "tcp:connect:db.test:5432"), grant("kv", "kv:future:shop"),
		grant("messaging", "msg:subscribe:wasmatrix.>") + private, "on_message: '$APP.*.a'" + private, "on_message: 'a'",
		"queue: 'bank/mail'", "secrets {key: 'K' value: 'bank.K'}", "basic_auth: 'logins'",
		route(""), route("www.bank.test"), route("*.bank.test"), route("a.cdn.test"),
	} {
		r := releaseWith(t, settings)
		if shop.CheckRelease(r, releaseWith(t, grant("messaging", "msg:publish")+private), routed) == nil {
			t.Errorf("%s is allowed", settings)
		}
		if err := shop.CheckRelease(r, r, routed); err != nil {
			t.Errorf("%s can't be kept: %v", settings, err)
		}
	}
}

func TestRequestsNameNothingOfOtherApps(t *testing.T) {
	for _, req := range []any{
		&pb.StartReleaseRequest{App: "shop", Secrets: []*pb.SetSecretRequest{{Name: "bank.K"}}}, &pb.StartReleaseRequest{},
		&pb.RestoreDatabaseRequest{ProviderId: "sql", Database: "shop", Target: "bank"}, &pb.UseDatabaseRequest{ProviderId: "sql"},
		&pb.RestoreDatabaseRequest{ProviderId: "sql", Database: "bank", Target: "shop"}, &pb.CancelReleaseRequest{App: "bank"},
		&pb.ApplyMigrationRequest{ProviderId: "mysql", Database: "shop"},
		&pb.DeleteDatabaseRequest{ProviderId: "sql", Database: "bank"},
		&pb.DumpDatabaseRequest{ProviderId: "sql", Database: "bank"},
		&pb.LoadDatabaseRequest{ProviderId: "sql", Database: "bank"}, &pb.LoadDatabaseRequest{ProviderId: "other", Database: "shop"},
		&pb.SendJobRequest{Name: "shop"}, &pb.TriggerRunRequest{Ref: "shop"}, &pb.StopInstanceRequest{},
		&pb.GetKeyRequest{Target: &pb.KeyTarget{ProviderId: "redis", Bucket: "shop"}},
		&pb.OpenBlobRequest{Target: &pb.BlobTarget{ProviderId: "blob", Bucket: "shop", Caller: &pb.CapabilityCaller{}}},
	} {
		if (Calls{}).Request(&pb.User{Apps: shop}, req) == nil {
			t.Errorf("%T %[1]v is allowed", req)
		}
	}
}

func TestEachNameInARequestMustBelongToTheApps(t *testing.T) {
	naming := func(app string) []any {
		return []any{
			&pb.OpenPreviewRequest{App: app}, &pb.ListPreviewsRequest{App: app}, &pb.SetSecretRequest{Name: app + ".K"},
			&pb.StartRestoreRequest{App: app, Source: "shop"}, &pb.StartRestoreRequest{App: "shop", Source: app},
			&pb.RestoreBucketsRequest{App: app, Target: "shop"}, &pb.RestoreBucketsRequest{App: "shop", Target: app},
			&pb.RestoreDatabaseRequest{ProviderId: "sql", Database: app, Target: "shop", Owner: "shop", App: "shop"},
			&pb.RestoreDatabaseRequest{ProviderId: "sql", Database: "shop", Owner: app},
			&pb.RestoreDatabaseRequest{ProviderId: "sql", Database: "shop", App: app},
			&pb.CompareDatabasesRequest{App: app}, &pb.CompareDatabasesRequest{ProviderId: "sql", Database: app},
			&pb.PutKeyRequest{Target: &pb.KeyTarget{ProviderId: "kv", Bucket: app}},
			&pb.DeleteBlobRequest{Target: &pb.BlobTarget{ProviderId: "blob", Bucket: app}},
			&pb.SetStoreNamesRequest{App: app}, &pb.SendJobRequest{Name: app + "/mail"},
			&pb.TriggerRunRequest{Ref: app + ".daily"}, &pb.ReleaseSchedulesRequest{App: app},
			&pb.TryReleaseRequest{Release: &pb.StartReleaseRequest{App: app}}, &pb.CancelTrialsRequest{App: app},
			&pb.TryReleaseRequest{Migration: &pb.ApplyMigrationRequest{ProviderId: "sql", Database: app}},
		}
	}
	for app, allowed := range map[string]bool{"pr-1": true, "bank": false} {
		for _, req := range naming(app) {
			if err := (Calls{}).Request(&pb.User{Apps: shop}, req); (err == nil) != allowed {
				t.Errorf("%T %[1]v: %v", req, err)
			}
		}
		for _, resp := range []any{
			&pb.CompareDatabasesResponse{Databases: []*pb.DatabaseComparison{{ProviderId: "sql", Name: app}}},
			&pb.QueryInstanceResponse{Instance: &pb.Instance{Spec: &pb.InstanceSpec{App: app}}},
		} {
			if err := (Calls{}).Response(&pb.User{Apps: shop}, resp); (err == nil) != allowed {
				t.Errorf("%T %[1]v: %v", resp, err)
			}
		}
	}
}

func TestRealReleaseNeedsItsNameItsSecretsAndItsHosts(t *testing.T) {
	cmd, errPut := raftfsm.PutDNS(&pb.DNSSettings{Zones: []string{"a.test"}})
	raw, errMarshal := proto.Marshal(cmd)
	fsm := raftfsm.New()
	errApply, _ := fsm.Apply(&raft.Log{Data: raw}).(error)
	if err := errors.Join(errPut, errMarshal, errApply); err != nil {
		t.Fatal(err)
	}
	for app, settings := range map[string]string{
		"shop": "http {host: 'b.test'}", "bank": "", "pr-1": "basic_auth: 'bank.K'", "pr-2": "http {host: 'a.test'}",
	} {
		r := releaseWith(t, settings)
		r.App = app
		if err := shop.CheckRealRelease(fsm, r, nil, nil); (err == nil) != (app == "shop") {
			t.Errorf("%v: %v", r, err)
		}
	}
}

func TestTokenForAppsIsNoAdmin(t *testing.T) {
	if admin, operator := shop.Validate("admin"), shop.Validate("operator"); admin == nil || operator != nil {
		t.Errorf("an admin: %v; an operator: %v", admin, operator)
	}
}
