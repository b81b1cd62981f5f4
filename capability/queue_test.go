package capability

import (
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestPermissionsDecideWhichQueueANameMeans(t *testing.T) {
	inApp, alone := &Caller{Name: "shop.api", App: "shop"}, &Caller{Name: "web"}
	for _, c := range []struct {
		caller                  *Caller
		permissions, name, want string
	}{
		{inApp, "queue:send", "mail", "shop/mail"},
		{inApp, "queue:send", "shop/mail", "shop/mail"},
		{inApp, "queue:send", "blog/mail", "lacks permission queue:send:blog/mail"},
		{inApp, "queue:send:blog/mail", "blog/mail", "blog/mail"},
		{inApp, "queue:send:blog/*", "blog/blog", "blog/blog"},
		{inApp, "queue:send:blog/*", "mail", "lacks permission queue:send"},
		{inApp, "queue:send:shop/mail", "mail", "shop/mail"},
		{inApp, "queue:send queue:send:mail", "mail", "mail/mail"},
		{inApp, "queue:send:*", "mail", "shop/mail"},
		{alone, "queue:send", "mail", "lacks permission queue:send:mail"},
		{alone, "queue:send", "web/mail", "web/mail"},
		{alone, "queue:send:mail/mail", "mail", "mail/mail"},
		{alone, "queue:send:*", "a/b/c", "want NAME or APP/NAME"},
		{alone, "queue:send:*", "", "invalid queue"},
	} {
		right := compileOne(&Grant{CapabilityId: "queue", ProviderType: TypeQueue, Permissions: strings.Fields(c.permissions)})
		q, err := right.Queue(c.caller, c.name)
		refused := strings.Contains(c.want, " ")
		if refused != (err != nil) || refused && !strings.Contains(err.Error(), c.want) || !refused && q.Full() != c.want {
			t.Errorf("%s with %s sends to %q: got %s, %v; want %s", c.caller.Name, c.permissions, c.name, q.Full(), err, c.want)
		}
	}
}

func TestOnlyWorkersTakeJobs(t *testing.T) {
	work, err := WorkGrant(&pb.InstanceSpec{App: "shop", Queue: "mail"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Normalize([]*Grant{work}); err == nil {
		t.Error("users can give the grant of a worker")
	}
	sender := &Grant{CapabilityId: TypeQueue, ProviderType: TypeQueue, Permissions: []string{"queue:send:*"}}
	for name, g := range map[string]*Grant{"shop/mail": sender, "shop/other": work} {
		s := NewSession(Caller{App: "shop"}, []*Grant{g}, nil, nil)
		_, err := s.ClaimJobs(t.Context(), TypeQueue, &pb.ClaimJobs{Name: name})
		if err == nil || FromError(err).Status != PermissionDenied {
			t.Errorf("%v claims jobs of %s: %v", g, name, err)
		}
	}
}

func FuzzQueueNamesSurviveBeingPrinted(f *testing.F) {
	f.Add("shop", "mail")
	f.Add("", "a/a")
	f.Fuzz(func(t *testing.T, app, text string) {
		q, err := ParseQueue(app, text)
		if err != nil {
			return
		}
		if again, err := ParseQueue("", q.String()); again != q || err != nil || ValidateDatabase(q.Database) != nil {
			t.Errorf("%+v becomes %+v, %v", q, again, err)
		}
	})
}
