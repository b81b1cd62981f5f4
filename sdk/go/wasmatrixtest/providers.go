//go:build !wasip1

package wasmatrixtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/kv"
	"github.com/wasmatrix/wasmatrix/store/messaging"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// kind describes a type of provider that tests can have.
type kind struct {
	providerType string
	// everything has the permissions of the test itself. Their prefix is that of all permissions of
	// the type.
	everything []string
	// open returns an engine, which lasts until the test ends.
	open func(t testing.TB, id string) (any, error)
}

var kinds = []kind{
	{capability.TypeSQL, []string{"sql:read", "sql:write", "sql:database:*"}, openDatabases},
	{capability.TypeKV, []string{"kv:read", "kv:write", "kv:delete", "kv:bucket:*"}, openKeys},
	{capability.TypeBlob, []string{"blob:read", "blob:write", "blob:delete", "blob:bucket:*"}, openBlobs},
	{capability.TypeMessaging, []string{"msg:publish", "msg:subscribe"}, openMessages},
	{capability.TypeQueue, []string{"queue:send", "queue:send:*"}, nil}, // see [providers.openQueues]
}

// kindOf returns the kind that has a permission, or false.
func kindOf(permission string) (kind, bool) {
	prefix, _, _ := strings.Cut(permission, ":")
	n := slices.IndexFunc(kinds, func(k kind) bool { return strings.HasPrefix(k.everything[0], prefix+":") })
	if n < 0 {
		return kind{}, false
	}
	return kinds[n], true
}

// parseGrants parses and checks grants. Their permissions tell the types of their providers.
func parseGrants(texts []string) (grants []*capability.Grant, err error) {
	for _, text := range texts {
		g, err := capability.ParseGrant(strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		k, ok := kindOf(g.GetPermissions()[0])
		if !ok {
			return nil, fmt.Errorf("grant %q: only permissions that begin with sql:, kv:, blob:, queue: or msg: work in tests", text)
		}
		g.ProviderType = k.providerType
		grants = append(grants, g)
	}
	return capability.Normalize(grants)
}

// provider is an open provider.
type provider struct {
	kind

	engine any
}

// providers has the providers of a test, by their ids.
type providers map[string]provider

// ofTester begins the ids with which the test itself reaches providers. No real id has a space.
const ofTester = "test "

func openProviders(t testing.TB, grants []*capability.Grant) providers {
	t.Helper()
	all := providers{}
	for _, g := range grants {
		k, _ := kindOf(g.GetPermissions()[0]) // parseGrants has found it
		if k.open == nil {
			all[g.GetCapabilityId()] = provider{kind: k}
			continue
		}
		engine, err := k.open(t, g.GetCapabilityId())
		if err != nil {
			t.Fatalf("wasmatrixtest: open provider %q: %v", g.GetCapabilityId(), err)
		}
		all[g.GetCapabilityId()] = provider{k, engine}
	}
	all.openQueues(t)
	return all
}

// Find implements [capability.Directory].
func (all providers) Find(c capability.Call) (any, error) {
	return all[strings.TrimPrefix(c.Grant.GetCapabilityId(), ofTester)].engine, nil
}

// testerGrants returns grants with all permissions for all providers.
func (all providers) testerGrants() (grants []*capability.Grant) {
	for id, p := range all {
		grants = append(grants, &capability.Grant{CapabilityId: ofTester + id, ProviderType: p.providerType, Permissions: p.everything})
	}
	return grants
}

func openDatabases(t testing.TB, _ string) (any, error) {
	t.Helper()
	return sqltest.Open(t), nil
}

func openKeys(t testing.TB, id string) (any, error) {
	t.Helper()
	store, err := kv.Open(t.Context(), kv.Config{Backend: capability.Backend{Scheme: "memory"}, ProviderID: id})
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Errorf("wasmatrixtest: close provider %q: %v", id, err)
		}
	})
	return store, nil
}

func openMessages(t testing.TB, id string) (any, error) {
	t.Helper()
	cfg := messaging.Config{ClusterName: "test", ServerName: "test", Listen: "127.0.0.1", NoClients: true}
	server, err := messaging.NewServer(cfg)
	if err != nil {
		return nil, err
	}
	if err := server.Start(); err != nil {
		return nil, err
	}
	t.Cleanup(server.Close)
	conn, err := messaging.Open(t.Context(), messaging.ConnConfig{Name: id, Dial: server.Dial})
	if err != nil {
		return nil, err
	}
	t.Cleanup(conn.Close)
	return conn, nil
}
