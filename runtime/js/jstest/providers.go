package jstest

import (
	"context"
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/capability"
	httpclient "github.com/wasmatrix/wasmatrix/provider/http"
	"github.com/wasmatrix/wasmatrix/provider/tcp"
	blobmemory "github.com/wasmatrix/wasmatrix/store/blob/memory"
	"github.com/wasmatrix/wasmatrix/store/kv"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// Providers are real providers of a new app. Only further grants reach the network.
type Providers struct {
	Caller capability.Caller
	// Grants are those of later sessions, such as "kv=kv:read,kv:write". At first they allow
	// everything.
	Grants []string

	engines engines
}

// OpenProviders returns keys and blobs. Databases and queues take a moment to start, so only tests
// that need them should ask for them.
func OpenProviders(t testing.TB, withSQL bool) *Providers {
	t.Helper()
	settings, err := capability.ReadSettings(capability.TypeKV, map[string]string{"backend": capability.BackendMemory})
	must(t, err)
	keys, err := kv.Open(t.Context(), kv.Config{Backend: settings.Backend, ProviderID: "kv", Quota: settings.Quota})
	must(t, err)
	p := &Providers{
		Caller: capability.Caller{InstanceID: "api-1", Name: "api", App: uuid.NewString()},
		Grants: []string{
			"sql=sql:read,sql:write", "kv=kv:read,kv:write,kv:delete,kv:bucket:*",
			"blob=blob:read,blob:write,blob:delete", "queue=queue:send",
		},
		engines: engines{capability.TypeKV: keys, capability.TypeBlob: &blobmemory.Blobs{}},
	}
	client, err := httpclient.New(httpclient.Config{})
	must(t, err)
	t.Cleanup(client.Close)
	p.engines[capability.TypeHTTP], p.engines[capability.TypeTCP] = client, tcp.New(tcp.Config{})
	if withSQL {
		databases := sqltest.Open(t)
		p.engines[capability.TypeSQL], p.engines[capability.TypeQueue] = databases, sqltest.Queues(t, databases)
	}
	return p
}

// TrustOnly replaces the roots that the shared connections of later sessions trust.
func (p *Providers) TrustOnly(t testing.TB, root *x509.Certificate) {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(root)
	client, err := httpclient.New(httpclient.Config{RootCAs: roots})
	must(t, err)
	t.Cleanup(client.Close)
	p.engines[capability.TypeHTTP] = client
}

// WrapSQL puts something between later sessions and the databases, such as a fault.
func (p *Providers) WrapSQL(wrap func(capability.SQL) capability.SQL) {
	p.engines[capability.TypeSQL] = wrap(p.engines[capability.TypeSQL].(capability.SQL))
}

// WrapKV is like WrapSQL, for the keys.
func (p *Providers) WrapKV(wrap func(capability.KV) capability.KV) {
	p.engines[capability.TypeKV] = wrap(p.engines[capability.TypeKV].(capability.KV))
}

// WrapQueues is like WrapSQL, for the queues.
func (p *Providers) WrapQueues(wrap func(capability.Queues) capability.Queues) {
	p.engines[capability.TypeQueue] = wrap(p.engines[capability.TypeQueue].(capability.Queues))
}

// Session returns a new session, as [App] needs it.
func (p *Providers) Session() *capability.Session {
	var grants []*capability.Grant
	for _, text := range p.Grants {
		id, permissions, _ := strings.Cut(text, "=")
		providerType, _, _ := strings.Cut(permissions, ":")
		grants = append(grants, &capability.Grant{
			CapabilityId: id, ProviderType: providerType, Permissions: strings.Split(permissions, ","),
		})
	}
	return capability.NewSession(p.Caller, grants, p.engines, p.engines)
}

// engines are those of the providers, by their types.
type engines map[string]any

func (e engines) Find(c capability.Call) (any, error) { return e[c.Grant.GetProviderType()], nil }

func (engines) Calling(ctx context.Context, _, _ string) context.Context                         { return ctx }
func (engines) Called(context.Context, string, string, string, capability.Status, time.Duration) {}
func (engines) Denied(capability.Caller, string, string, *capability.Error)                      {}
func (engines) Failed(capability.Caller, string, *capability.HTTPRequest, *capability.Error)     {}
func (engines) Dropped(capability.Caller)                                                        {}
