package capability

import (
	"errors"
	"fmt"
	"strconv"
)

// TypeKV is the type of the providers that implement [KV].
const TypeKV = "kv"

// The permissions of the type kv. Those that end in a colon are followed by a name.
const (
	KVRead   = "kv:read"
	KVWrite  = "kv:write"
	KVDelete = "kv:delete"
	kvBucket = "kv:bucket:" // a bucket other than the instance's own; it may end with *
)

var _ = register(providerType{
	name: TypeKV,
	help: Help{
		Provides:    "key-value stores",
		Permissions: "kv:read, kv:write, kv:delete for the bucket named after the instance; kv:bucket:NAME or PREFIX* for others",
		Backends: "raft: (default, replicated across the voters), memory: (on one node, lost when it stops),\n" +
			"redis://HOST:PORT, rediss://HOST:PORT (TLS), etcd://HOST:PORT, nats://HOST:PORT (JetStream)",
		Settings: "quota (in total, such as 1GiB) and bucket_quota (per bucket)",
	},
	permissions: []permission{
		{name: KVRead},
		{name: KVWrite},
		{name: KVDelete},
		{name: kvBucket, argument: "NAME", parse: parseName},
	},
	backends: []backend{
		{name: BackendRaft, placement: OnVoters},
		{name: BackendMemory, placement: OnOneNode},
		{name: "redis://", port: "6379", parse: (*Backend).parseRedis},
		{name: "rediss://", port: "6379", parse: (*Backend).parseRedis},
		{name: "nats://", port: "4222", parse: (*Backend).parseJetStream},
		{name: "etcd://", port: "2379", parse: parseNothing},
	},
	group:          KeysGroup,
	defaults:       Settings{Timeout: DefaultTimeout, Quota: DefaultQuota},
	longestTimeout: maxTimeout,
	quotas: []quota{
		{ConfigQuota, func(s *Settings) *int64 { return &s.Quota.Provider }},
		{ConfigBucketQuota, func(s *Settings) *int64 { return &s.Quota.Bucket }},
	},
	operations: []string{"get", "exists", "set", "delete", "increment", "list"},
})

// Key is a set of operations on a key.
type Key uint8

// The operations on a key. A call may combine them.
const (
	ReadKey Key = 1 << iota
	WriteKey
	DeleteKey
)

// Bucket returns an error unless the operations are allowed in a bucket. own is the instance's own
// bucket.
func (r *Right) Bucket(does Key, own, bucket string) error {
	for _, need := range [...]struct {
		key  Key
		name string
	}{{ReadKey, KVRead}, {WriteKey, KVWrite}, {DeleteKey, KVDelete}} {
		if does&need.key != 0 && !r.has(need.name) {
			return r.lacks(need.name)
		}
	}
	return r.named(kvBucket, own, bucket)
}

func (b *Backend) parseRedis(path, query string) error {
	options, err := parseQuery(query)
	if err != nil {
		return err
	}
	if len(b.Hosts) > 1 {
		return errors.New("want one server")
	}
	if path != "" {
		if b.Database, err = strconv.Atoi(path); err != nil || b.Database < 0 {
			return errors.New("want the number of a database after the /")
		}
	}
	return rejectRest("", options)
}

// maxReplicas is the most that JetStream allows.
const maxReplicas = 5

func (b *Backend) parseJetStream(path, query string) error {
	options, err := parseQuery(query)
	if err != nil {
		return err
	}
	if path == "" && options.Has("replicas") {
		b.Replicas, err = strconv.Atoi(options.Get("replicas"))
		if err != nil || b.Replicas < 1 || b.Replicas > maxReplicas {
			return fmt.Errorf("replicas: want a number from 1 to %d", maxReplicas)
		}
		options.Del("replicas")
	}
	return rejectRest(path, options)
}
