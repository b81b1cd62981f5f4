package capability

// TypeKV is the type of the providers that implement [KV].
const TypeKV = "kv"

// The permissions of the type kv. Those that end in a colon are followed by a name.
const (
	KVRead   = "kv:read"
	KVWrite  = "kv:write"
	KVDelete = "kv:delete"
	kvBucket = "kv:bucket:" // a bucket other than the instance's own; * for all
)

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
		has  bool
		name string
	}{{ReadKey, r.read, KVRead}, {WriteKey, r.write, KVWrite}, {DeleteKey, r.remove, KVDelete}} {
		if does&need.key != 0 && !need.has {
			return r.lacks(need.name)
		}
	}
	return r.named(kvBucket, own, bucket)
}
