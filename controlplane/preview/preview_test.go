package preview

import (
	"path"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestAnyNameGivesAnAppAndAReservedHost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		of, name := rapid.StringMatching(fact.AppNamePattern).Draw(t, "app"), rapid.String().Draw(t, "name")
		l := Limits{App: AppName(of, name), Of: of}
		reserved, _ := path.Match(Hosts(of, nil), l.Host())
		if fact.ValidateAppName(l.App) != nil || !fact.ValidHost(l.Host()) || !l.OwnsHost(l.Host()) || !reserved {
			t.Fatalf("the app is %q, at %q", l.App, l.Host())
		}
	})
	if AppName("shop", "123") != "shop-123" || AppName("shop", "a/b") == AppName("shop", "a-b") {
		t.Error("a plain name has changed, or two branches share a preview")
	}
}

func none(string) bool { return false }

func TestGrantsStayWithinThePreviewAndItsRules(t *testing.T) {
	for _, c := range []struct{ id, given, allowed, want string }{
		{"sql", "sql:read sql:database:shop.a sql:database:blog sql:database:shop-12", "", "sql:database:shop-1.a sql:read"},
		{"sql", "sql:database:* sql:database:shop-1*", "", "sql:database:shop-1 sql:database:shop-1.*"},
		{"sql", "sql:database:geo", "sql:database:geo", "sql:database:geo"},
		{"postgres", "sql:read", "", ""},
		{"kv", "kv:read", "", ""},
		{"blob", "blob:bucket:shop blob:bucket:shared", "", "blob:bucket:shop-1"},
		{"queue", "queue:send:shop/mail queue:send:mailer/mail queue:send:*", "", "queue:send:shop-1/mail"},
		{"messaging", "msg:publish:$APP.shop.a msg:publish:$APP.> msg:subscribe:wasmatrix.>", "", "msg:publish:$APP.shop-1.a"},
		{"http", "http:request http:app:shop http:app:* http:component:api", "", "http:app:shop-1 http:component:api"},
		{"http", "http:request http:domain:localhost:8080", "", ""},
		{"http", "http:request", "http:domain:a.test", "http:domain:a.test http:request"},
		{"http", "http:request http:domain:localhost:8080", "http:request", "http:request"},
		{"tcp", "tcp:connect:*:*", "tcp:connect:db.test:5432", "tcp:connect:db.test:5432"},
	} {
		l := Limits{"shop-1", "shop", &pb.PreviewRules{Permissions: strings.Fields(c.allowed)}, []string{"kv"}}
		one := &pb.Component{Spec: &pb.InstanceSpec{Grants: []*pb.Grant{{CapabilityId: c.id, Permissions: strings.Fields(c.given)}}}}
		if err := l.CheckGrants(one.GetSpec().GetGrants()); (err == nil) != (c.given == c.want) {
			t.Errorf("%s: the check returns %v", c.given, err)
		}
		l.Adapt([]*pb.Component{one}, none)
		got := ""
		for _, g := range one.GetSpec().GetGrants() {
			got += strings.Join(g.GetPermissions(), " ")
		}
		if err := l.Check(one); got != c.want || err != nil {
			t.Errorf("%s becomes %q, %v; want %q", c.given, got, err, c.want)
		}
	}
}

func TestCheckRefusesWhatAdaptTakesAway(t *testing.T) {
	l := Limits{App: "shop-1", Of: "shop"}
	for what, change := range map[string]func(*pb.InstanceSpec){
		"no password":     func(s *pb.InstanceSpec) { s.BasicAuth = "" },
		"other password":  func(s *pb.InstanceSpec) { s.BasicAuth = "shop.LOGIN" },
		"secret":          func(s *pb.InstanceSpec) { s.Secrets = map[string]string{"KEY": "shop.KEY"} },
		"all hosts":       func(s *pb.InstanceSpec) { s.Http[0].Host = "" },
		"other preview":   func(s *pb.InstanceSpec) { s.Http[0].Host = "shop-1-2.localhost" },
		"shared subjects": func(s *pb.InstanceSpec) { s.PrivateSubjects = false },
		"schedule":        func(s *pb.InstanceSpec) { s.Http, s.Schedule = nil, "@daily" },
		"jobs":            func(s *pb.InstanceSpec) { s.Http, s.Queue = nil, "shop/mail" },
		"messages":        func(s *pb.InstanceSpec) { s.Http, s.OnMessage = nil, "$APP.*.paid" },
	} {
		all := []*pb.Component{{Count: 1, Spec: &pb.InstanceSpec{Name: "shop-1.web", Http: []*pb.HTTPRoute{{Path: "/"}}}}}
		l.Adapt(all, none)
		if change(all[0].GetSpec()); l.Check(all[0]) == nil {
			t.Errorf("%s: it is accepted", what)
		}
		if l.Adapt(all, none); l.Check(all[0]) != nil {
			t.Errorf("%s: %v", what, l.Check(all[0]))
		}
	}
}

func TestEachHostOfProductionGetsOneOfThePreview(t *testing.T) {
	var all []*pb.Component
	for _, host := range []string{"api.shop.test", "shop.test", "api.shop.example", "*.shop.test"} {
		all = append(all, &pb.Component{Spec: &pb.InstanceSpec{Http: []*pb.HTTPRoute{{Host: host, Path: "/"}}}})
	}
	Limits{App: "shop-1", Of: "shop"}.Adapt(all, none)
	for n, want := range []string{"shop-1--api", "shop-1", "shop-1--api-2", "shop-1--any"} {
		if got := all[n].GetSpec().GetHttp()[0].GetHost(); got != want+".localhost" {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestNoRuleOpensProduction(t *testing.T) {
	for p := range strings.FieldsSeq("sql:database:shop kv:bucket:sh* queue:send:shop/a http:app:* msg:publish:$APP.>") {
		if ValidateRules("shop", &pb.PreviewRules{Permissions: []string{p}}) == nil {
			t.Errorf("%s is accepted", p)
		}
	}
}

func TestPreviewsGetNoDomainThatOnlyAppsReach(t *testing.T) {
	for domain, want := range map[string]bool{"preview.example.com": true, "preview.internal": false} {
		if err := ValidateRules("shop", &pb.PreviewRules{Domain: domain}); (err == nil) != want {
			t.Errorf("%s: %v", domain, err)
		}
	}
}

func TestRulesWithAPasswordDoNotMakePreviewsPublic(t *testing.T) {
	for _, public := range []bool{false, true} {
		if err := ValidateRules("shop", &pb.PreviewRules{BasicAuth: "logins", Public: public}); (err != nil) != public {
			t.Errorf("public is %t: %v", public, err)
		}
	}
}

func TestPreviewKeepsOnlyTheVariablesThatARuleCallsPlain(t *testing.T) {
	l := Limits{App: "shop-1", Of: "shop", Rules: &pb.PreviewRules{Plain: []string{"FILE"}}}
	secrets := map[string]string{"FILE": "shop.FILE", "KEY": "shop.KEY"}
	one := &pb.Component{Spec: &pb.InstanceSpec{Name: "shop-1.web", Secrets: secrets}}
	l.Adapt([]*pb.Component{one}, none)
	if got := one.GetSpec().GetSecrets(); len(got) != 1 || got["FILE"] != "shop.FILE" || l.Check(one) != nil {
		t.Errorf("got %v and %v", got, l.Check(one))
	}
	one.Spec.Secrets["FILE"] = "shop.KEY"
	if l.Check(one) == nil {
		t.Error("a plain variable can have the value of another one")
	}
}
