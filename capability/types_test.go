package capability

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEveryDeclarationIsComplete(t *testing.T) {
	if names := Types(); len(names) == 0 || len(slices.Compact(slices.Clone(names))) != len(names) {
		t.Fatalf("the types are %q; want each once", names)
	}
	for _, declared := range types {
		for _, fault := range faultsOf(declared) {
			t.Errorf("type %s: %s", declared.name, fault)
		}
	}
}

func TestIncompleteDeclarationsAreNoticed(t *testing.T) {
	for want, spoil := range map[string]func(*providerType){
		"has no operations":             func(d *providerType) { d.operations = nil },
		"an argument and a parser":      func(d *providerType) { d.permissions[3].parse = nil },
		"restricts kv:all":              func(d *providerType) { d.permissions[3].restricts = "kv:all" },
		"a port and a parser":           func(d *providerType) { d.backends[2].port = "" },
		"needs a group":                 func(d *providerType) { d.group = "" },
		"is a server":                   func(d *providerType) { d.backends = d.backends[2:] },
		"bound to no node":              func(d *providerType) { d.backends = d.backends[1:] },
		"quota has no default":          func(d *providerType) { d.defaults.Quota.Bucket = 0 },
		"longest timeout":               func(d *providerType) { d.longestTimeout = 0 },
		"help doesn't mention kv:read":  func(d *providerType) { d.help.Permissions = "" },
		"help doesn't mention etcd://":  func(d *providerType) { d.help.Backends = "" },
		"help doesn't mention max_keys": func(d *providerType) { d.settings = []setting{{key: "max_keys"}} },
	} {
		d := *typeNamed(TypeKV)
		d.permissions, d.backends = slices.Clone(d.permissions), slices.Clone(d.backends)
		spoil(&d)
		if faults := strings.Join(faultsOf(&d), "; "); !strings.Contains(faults, want) {
			t.Errorf("got %q, want %q", faults, want)
		}
	}
}

// Revoke finds the declaration of a permission without knowing its type.
func TestPermissionsDoNotOverlap(t *testing.T) {
	for _, declared := range types {
		for n := range declared.permissions {
			if p := &declared.permissions[n]; declarationOf(p.name) != p {
				t.Errorf("%s of type %s is hidden by an earlier permission", p.name, declared.name)
			}
		}
	}
}

func TestEveryDeclarationIsDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/capabilities.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, declared := range types {
		words := slices.Concat([]string{declared.name}, Permissions(declared.name), declared.backendNames(), keysOf(declared))
		for _, word := range words {
			if !strings.Contains(string(page), "`"+word) {
				t.Errorf("docs/reference/capabilities.md doesn't mention `%s` of type %s", word, declared.name)
			}
		}
	}
}

func keysOf(d *providerType) (keys []string) {
	for _, q := range d.quotas {
		keys = append(keys, q.key)
	}
	for _, s := range d.settings {
		keys = append(keys, s.key)
	}
	return keys
}

// faults lists what is wrong with a declaration.
type faults []string

func (f *faults) unless(ok bool, format string, args ...any) {
	if !ok {
		*f = append(*f, fmt.Sprintf(format, args...))
	}
}

func faultsOf(d *providerType) (f faults) {
	f.unless(d.name != "", "it has no name")
	f.unless(d.help.Provides != "", "its help doesn't say what it provides")
	f.unless(len(d.operations) > 0, "it has no operations")
	f.checkPermissions(d)
	f.checkBackends(d)
	f.checkSettings(d)
	return f
}

func (f *faults) checkPermissions(d *providerType) {
	f.unless(len(d.permissions) > 0, "it has no permissions, so it can't be granted")
	f.unless(!strings.Contains(d.help.Permissions, "\n"), "the help of its permissions has several lines")
	for _, p := range d.permissions {
		colon, argument, parser := strings.HasSuffix(p.name, ":"), p.argument != "", p.parse != nil
		f.unless(colon && argument && parser || !colon && !argument && !parser,
			"%s needs an argument and a parser if it ends in a colon, and otherwise neither", p.name)
		f.unless(p.restricts == "" || slices.ContainsFunc(d.permissions, func(q permission) bool { return q.name == p.restricts }),
			"%s restricts %s, which the type doesn't have", p.name, p.restricts)
		f.unless(strings.Contains(d.help.Permissions, p.name+p.argument), "its help doesn't mention %s", p.name+p.argument)
	}
}

func (f *faults) checkBackends(d *providerType) {
	f.unless(len(d.backends) > 0, "it has no backends")
	onVoters := false
	for n, b := range d.backends {
		f.unless(n > 0 || !b.isServer(), "its default backend is a server, but a new cluster has none")
		f.unless(n > 0 || b.placement != OnOneNode, "its default backend is OnOneNode, but default providers are bound to no node")
		f.unless(b.isServer() || strings.HasSuffix(b.name, ":"), "backend %s doesn't end in a colon", b.name)
		f.unless(b.isServer() == validPort(b.port) && b.isServer() == (b.parse != nil),
			"backend %s needs a port and a parser if it is a server, and otherwise neither", b.name)
		f.unless((b.name == BackendRaft) == (b.placement == OnVoters), "backend %s: raft: is placed OnVoters, and no other is", b.name)
		f.unless(strings.Contains(d.help.Backends, b.name), "its help doesn't mention %s", b.name)
		onVoters = onVoters || b.placement == OnVoters
	}
	f.unless(onVoters == (d.group != ""), "it needs a group if it has a backend on the voters, and otherwise none")
}

func (f *faults) checkSettings(d *providerType) {
	f.unless(d.longestTimeout >= max(d.defaults.Timeout, time.Second), "its longest timeout is %s", d.longestTimeout)
	for _, q := range d.quotas {
		f.unless(q.field != nil && *q.field(&d.defaults) > 0, "%s has no default", q.key)
	}
	for _, s := range d.settings {
		f.unless(s.read != nil, "nothing reads %s", s.key)
	}
	seen := []string{ConfigBackend, ConfigTimeout}
	for _, key := range keysOf(d) {
		f.unless(!slices.Contains(seen, key), "it has the setting %s twice", key)
		f.unless(strings.Contains(d.help.Settings, key), "its help doesn't mention %s", key)
		seen = append(seen, key)
	}
}
