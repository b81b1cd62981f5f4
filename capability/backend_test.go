package capability

import (
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestParseBackend(t *testing.T) {
	for _, test := range []struct {
		providerType, url string
		want              Backend
		shown             string
	}{
		{TypeKV, "", Backend{Scheme: "raft"}, "raft:"},
		{TypeKV, "memory:", Backend{Scheme: "memory"}, "memory:"},
		{TypeMessaging, "", Backend{Scheme: "embedded"}, "embedded:"},
		{TypeHTTP, "direct:", Backend{Scheme: "direct"}, "direct:"},
		{TypeKV, "redis://h", Backend{Scheme: "redis", Hosts: []string{"h:6379"}}, "redis://h:6379"},
		{
			TypeKV, "rediss://user:SECRET@10.0.0.9:1/2",
			Backend{Scheme: "rediss", User: "user", Password: "SECRET", Hosts: []string{"10.0.0.9:1"}, Database: 2},
			"rediss://user:xxxxx@10.0.0.9:1/2",
		},
		{
			TypeKV, "redis://:SECRET%40%2F%3F@h:1/",
			Backend{Scheme: "redis", Password: "SECRET@/?", Hosts: []string{"h:1"}},
			"redis://:xxxxx@h:1",
		},
		{
			TypeKV, "ETCD://root:SECRET,12@a,b:2",
			Backend{Scheme: "etcd", User: "root", Password: "SECRET,12", Hosts: []string{"a:2379", "b:2"}},
			"etcd://root:xxxxx@a:2379,b:2",
		},
		{
			TypeKV, "nats://SECRET@a:1,[::1]?replicas=3",
			Backend{Scheme: "nats", User: "SECRET", Hosts: []string{"a:1", "[::1]:4222"}, Replicas: 3},
			"nats://xxxxx@a:1,[::1]:4222?replicas=3",
		},
		{
			TypeMessaging, "tls://u:SECRET@a,tls://u:SECRET@b/",
			Backend{Scheme: "tls", User: "u", Password: "SECRET", Hosts: []string{"a:4222", "b:4222"}},
			"tls://u:xxxxx@a:4222,b:4222",
		},
	} {
		got, err := ParseBackend(test.providerType, test.url)
		if err != nil || !reflect.DeepEqual(got, test.want) || got.String() != test.shown {
			t.Errorf("%s: got %#v, shown as %s, %v", test.url, got, got, err)
		}
	}
}

func TestInvalidBackendsAreRejectedWithoutTheirSecrets(t *testing.T) {
	for _, test := range []struct{ providerType, url, want string }{
		{"disk", "raft:", "unknown provider type"},
		{TypeKV, "embedded:", "raft:, memory:, redis://"},
		{TypeKV, "ftp://user:SECRET@h", "unknown backend"},
		{TypeKV, "SECRET", "unknown backend"},
		{TypeKV, "://SECRET", "unknown backend"},
		{TypeKV, "redis:user:SECRET@h", "unknown backend"},
		{TypeKV, "memory:x", "unknown backend"},
		{TypeMessaging, "redis://h", "unknown backend"},
		{TypeKV, "redis://", "HOST"},
		{TypeKV, "redis://:1", "HOST"},
		{TypeKV, "redis://h:x", "HOST"},
		{TypeKV, "redis://h:0", "HOST"},
		{TypeKV, "redis://h:65536", "HOST"},
		{TypeKV, "redis://user:SECRET@ h", "HOST"},
		{TypeKV, "redis://user:SECRET/SECRET@h:1", "%2F"},
		{TypeKV, "redis://user:SECRET@SECRET@h:1", "%40"},
		{TypeKV, "redis://user:SECRET%zz@h:1", "%25"},
		{TypeKV, "redis://a:1,b:1", "one server"},
		{TypeKV, "redis://h:1/x", "number of a database"},
		{TypeKV, "redis://h:1/-1", "number of a database"},
		{TypeKV, "redis://h:1?password=SECRET", "unknown option"},
		{TypeKV, "nats://h:1?replicas=9", "from 1 to 5"},
		{TypeKV, "nats://h:1/x", "nothing after the port"},
		{TypeKV, "etcd://h:1,,", "HOST"},
		{TypeMessaging, "nats://h:1?replicas=3", "unknown option"},
		{TypeMessaging, "nats://me:SECRET@a,nats://me:other-SECRET@b", "HOST"},
	} {
		_, err := ParseBackend(test.providerType, test.url)
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s of type %s: got %v, want %q", test.url, test.providerType, err, test.want)
		}
	}
}

func TestReadSettings(t *testing.T) {
	s, err := ReadSettings(TypeHTTP, map[string]string{ConfigTimeout: "20s", ConfigMaxBody: "1MiB"})
	if err != nil || s.Backend.String() != BackendDirect || s.Timeout.Seconds() != 20 || s.MaxBody != 1<<20 {
		t.Errorf("%+v, %v", s, err)
	}
	s, err = ReadSettings(TypeKV, map[string]string{ConfigQuota: "2GiB"})
	if err != nil || s.Quota != (Quota{Provider: 2 << 30, Bucket: DefaultQuota.Bucket}) {
		t.Errorf("%+v, %v", s, err)
	}
	for _, name := range Types() {
		s, err := ReadSettings(name, nil)
		timeout := DefaultTimeout
		if name == TypeHTTP {
			timeout = 0 // its engine has several
		}
		if err != nil || s.Backend.String() != DefaultBackend(name) || s.Timeout != timeout || s.MaxBody != 0 {
			t.Errorf("%s: %+v, %v", name, s, err)
		}
	}
	for what, config := range map[string]map[string]string{
		"unknown key":        {"speed": "1"},
		"another type's key": {ConfigMaxBody: "1MiB"},
		"invalid timeout":    {ConfigTimeout: "soon"},
		"timeout too long":   {ConfigTimeout: "1h"},
		"invalid backend":    {ConfigBackend: "redis://"},
		"invalid quota":      {ConfigQuota: "much"},
		"no quota":           {ConfigBucketQuota: "0"},
		"quota of a server":  {ConfigBackend: "redis://h", ConfigQuota: "1GiB"},
	} {
		if _, err := ReadSettings(TypeKV, config); err == nil {
			t.Errorf("%s: accepted", what)
		}
	}
}

// The secret stands wherever one may, among other characters.
func TestBackendsAreShownWithoutSecrets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const secret = "hunter2secret"
		around := rapid.StringMatching(`[a-z0-9%,@/?#.]{0,6}`)
		backend := rapid.SampledFrom([]string{"redis", "nats", "etcd"}).Draw(t, "scheme") + "://"
		if rapid.Bool().Draw(t, "with a user") {
			backend += "name:"
		}
		backend += around.Draw(t, "before") + secret + around.Draw(t, "after") + "@"
		_, servers, _ := strings.Cut(backend, "://")
		if login, rest, _ := strings.Cut(servers, "@"); strings.Contains(rest, ","+login+"@") {
			t.Skip("as in token@a,token@b, these are servers with the same login, and the secret is a host")
		}
		backend += rapid.SampledFrom([]string{"h:1", "h:1,i:2", "h:1,j:x@i:2", "[::1]:1"}).Draw(t, "hosts")
		if rapid.Bool().Draw(t, "with a query") {
			backend += "/0?password=" + secret
		}
		b, err := ParseBackend(TypeKV, backend)
		if strings.Contains(b.String(), secret) || err != nil && strings.Contains(err.Error(), secret) {
			t.Fatalf("%s is shown as %s, %v", backend, b, err)
		}
	})
}

func FuzzParseBackend(f *testing.F) {
	f.Add(TypeKV, "redis://u:p@h:1/2")
	f.Add(TypeKV, "nats://a:1,b:2?replicas=3")
	f.Add(TypeMessaging, "tls://token@[::1]")
	f.Add(TypeSQL, "postgres://u:p@a,b:1/d?sslmode=require&schema=s")
	f.Fuzz(func(t *testing.T, providerType, url string) {
		b, err := ParseBackend(providerType, url)
		if err != nil {
			return
		}
		again, err := ParseBackend(providerType, b.String())
		if err != nil || again.String() != b.String() {
			t.Errorf("%q is shown as %q, which is parsed as %q, %v", url, b, again, err)
		}
	})
}
