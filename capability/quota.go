package capability

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

// Keys of quotas in the configuration of a provider.
const (
	ConfigQuota       = "quota"        // kv and blob: of all buckets together; sql: of each database
	ConfigBucketQuota = "bucket_quota" // of each bucket
)

const maxQuota = 1 << 40 // more than any engine can store

// quota declares a setting that limits how many bytes a provider stores. It applies to the backends
// without a server, whose engines enforce it. Its default is in the type's defaults.
type quota struct {
	key   string
	field func(*Settings) *int64
}

func (t *providerType) readQuota(s *Settings, q quota, value string) (err error) {
	if len(s.Backend.Hosts) == 0 {
		*q.field(s), err = readSize(q.key, value, maxQuota)
		return err
	}
	var names []string
	for _, b := range t.backends {
		if !b.isServer() {
			names = append(names, b.name)
		}
	}
	noun := "backend"
	if len(names) > 1 {
		noun = "backends"
	}
	return fmt.Errorf("%s applies only to the %s %s; remove it with --set %s= and limit the size of %s on its server",
		q.key, noun, strings.Join(names, " and "), q.key, s.Backend)
}

// Quota limits what a provider of keys or blobs stores, in bytes. [KeySize] says what a key counts.
type Quota struct {
	Provider int64 // all buckets together
	Bucket   int64 // each bucket
}

// DefaultQuota applies to a kv provider whose configuration sets none.
var DefaultQuota = Quota{Provider: 256 << 20, Bucket: 64 << 20}

// DefaultDatabaseQuota is the size of a database whose provider sets no quota, in bytes.
const DefaultDatabaseQuota = 1 << 30

// keyOverhead is about what an engine stores for a key in addition to its name and value.
const keyOverhead = 128

// KeySize returns how many bytes a key with a value of this length counts.
func KeySize(key string, value int) int64 { return int64(len(key) + value + keyOverhead) }

// Check returns an error if the quota doesn't allow another more bytes in a bucket. provider and
// bucket are the bytes in use. A write that adds nothing is always allowed, also when the quota was
// lowered.
func (q Quota) Check(providerID, name string, provider, bucket, more int64) error {
	things := "keys"
	if id, ok := strings.CutPrefix(providerID, BlobNames); ok {
		providerID, things = id, "blobs"
	}
	switch {
	case more <= 0:
		return nil
	case bucket+more > q.Bucket:
		return noSpace("bucket "+name+" of provider "+providerID, more, bucket, q.Bucket, things, providerID, ConfigBucketQuota)
	case provider+more > q.Provider:
		return noSpace("provider "+providerID, more, provider, q.Provider, things, providerID, ConfigQuota)
	}
	return nil
}

func noSpace(where string, more, used, limit int64, things, providerID, setting string) error {
	size := func(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }
	return Errorf(Exhausted, "no space for %s in %s: it uses %s of its quota of %s; "+
		"delete %s, or run wasmatrix provider update %s --set %s=SIZE",
		size(more), where, size(used), size(limit), things, providerID, setting)
}
