package capability

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// The backends that need no server.
const (
	BackendRaft     = "raft:"     // kv and sql: data replicated over the voters
	BackendMemory   = "memory:"   // kv: keys in the memory of one node
	BackendEmbedded = "embedded:" // messaging: the NATS servers built into the nodes
	BackendDirect   = "direct:"   // http and tcp: connections from the node that runs the provider
)

// providerType describes one type of provider.
type providerType struct {
	name        string
	backends    []string // those without a server by name, the others as SCHEME://; the first is the default
	permissions []string // a word in capitals stands for a name that the user chooses
	operations  []string // as reported to an [Observer]
}

// types is the only list of provider types. Everything else reads it: validation, shell completion,
// metrics and the providers of a new cluster.
var types = []providerType{
	{
		name:        TypeHTTP,
		backends:    []string{BackendDirect},
		permissions: []string{HTTPAsk, httpHost + "HOST"},
		operations:  []string{"request"},
	},
	{
		name:        TypeKV,
		backends:    []string{BackendRaft, BackendMemory, "redis://", "rediss://", "nats://", "etcd://"},
		permissions: []string{KVRead, KVWrite, KVDelete, kvBucket + "NAME"},
		operations:  []string{"get", "exists", "set", "delete", "increment", "list"},
	},
	{
		name:        TypeMessaging,
		backends:    []string{BackendEmbedded, "nats://", "tls://"},
		permissions: []string{Publish, Subscribe, publishTo + "SUBJECT", subscribeTo + "SUBJECT"},
		operations:  []string{"publish", "request", "answer", "subscribe", "unsubscribe", "receive"},
	},
	{
		name:        TypeSQL,
		backends:    []string{BackendRaft, "postgres://", "postgresql://", "mysql://"},
		permissions: []string{SQLRead, SQLWrite, sqlDatabase + "NAME"},
		operations:  []string{"statement"},
	},
	{
		name:        TypeTCP,
		backends:    []string{BackendDirect},
		permissions: []string{tcpConnect + "HOST:PORT"},
		operations:  []string{"lookup", "connect"},
	},
}

func findType(name string) (providerType, error) {
	n := slices.IndexFunc(types, func(t providerType) bool { return t.name == name })
	if n < 0 {
		return providerType{}, fmt.Errorf("unknown provider type %q; use one of %s", name, strings.Join(Types(), ", "))
	}
	return types[n], nil
}

// Types returns the names of all provider types.
func Types() []string {
	names := make([]string, 0, len(types))
	for _, t := range types {
		names = append(names, t.name)
	}
	return names
}

// Backends returns the beginnings of all backend URLs.
func Backends() []string {
	var all []string
	for _, t := range types {
		all = append(all, t.backends...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// DefaultBackend returns the backend of a provider whose configuration has none.
func DefaultBackend(providerType string) string {
	t, err := findType(providerType)
	if err != nil {
		return ""
	}
	return t.backends[0]
}

// Permissions returns the permissions of a provider type. One that ends in a colon must be followed
// by a name.
func Permissions(providerType string) []string {
	t, err := findType(providerType)
	if err != nil {
		return nil
	}
	all := make([]string, 0, len(t.permissions))
	for _, p := range t.permissions {
		if name := strings.IndexFunc(p, unicode.IsUpper); name >= 0 {
			p = p[:name]
		}
		all = append(all, p)
	}
	return all
}

// Operations returns the operations that are reported to an [Observer], by provider type.
func Operations() map[string][]string {
	all := make(map[string][]string, len(types))
	for _, t := range types {
		all[t.name] = t.operations
	}
	return all
}
