package scope

import (
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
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
	} {
		if (Calls{}).Request(&pb.User{Apps: shop}, req) == nil {
			t.Errorf("%T %[1]v is allowed", req)
		}
	}
}
