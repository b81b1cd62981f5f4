package capability

import "github.com/dustin/go-humanize"

// Quota limits what a kv provider stores, in bytes as counted by [KeySize].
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
	switch {
	case more <= 0:
		return nil
	case bucket+more > q.Bucket:
		return noSpace("bucket "+name+" of provider "+providerID, more, bucket, q.Bucket, providerID, ConfigBucketQuota)
	case provider+more > q.Provider:
		return noSpace("provider "+providerID, more, provider, q.Provider, providerID, ConfigQuota)
	}
	return nil
}

func noSpace(where string, more, used, limit int64, providerID, setting string) error {
	size := func(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }
	return Errorf(Exhausted, "no space for %s in %s: it uses %s of its quota of %s; "+
		"delete keys, or run wasmatrix provider update %s --set %s=SIZE",
		size(more), where, size(used), size(limit), providerID, setting)
}
