package kvtest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/capability"
)

// stored is a key in the model of a store.
type stored struct{ bucket, key string }

// Quota compares random calls with a model. They must succeed exactly when the quota allows them.
// open returns the empty store of a provider.
func Quota(t *testing.T, open func(providerID string, quota capability.Quota) capability.KV) {
	t.Helper()
	providers := 0
	rapid.Check(t, func(t *rapid.T) {
		providers++
		quota := capability.Quota{
			Provider: rapid.Int64Range(200, 1500).Draw(t, "quota"), Bucket: rapid.Int64Range(200, 1500).Draw(t, "bucket quota"),
		}
		kv := open(fmt.Sprint("quota-", providers), quota)
		values := map[stored]string{} // without expired keys
		// room returns the length of the longest value that fits.
		room := func(at stored) int {
			all, bucket := capability.KeySize(at.key, 0), capability.KeySize(at.key, 0)
			for k, v := range values {
				if k == at {
					continue
				}
				all += capability.KeySize(k.key, len(v))
				if k.bucket == at.bucket {
					bucket += capability.KeySize(k.key, len(v))
				}
			}
			return int(min(quota.Provider-all, quota.Bucket-bucket))
		}
		check := func(err error, allowed bool) {
			if e := capability.FromError(err); allowed && err != nil || !allowed && (e == nil || e.Status != capability.Exhausted) {
				t.Fatalf("got %v; allowed: %t", err, allowed)
			}
		}
		at := func(t *rapid.T) stored {
			return stored{
				rapid.SampledFrom([]string{"a", "b"}).Draw(t, "bucket"), rapid.SampledFrom([]string{"k", "key", "n"}).Draw(t, "key"),
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				at := at(t)
				size := rapid.IntRange(0, 400).Draw(t, "size")
				if rapid.Bool().Draw(t, "barely") {
					size = max(0, room(at)+rapid.IntRange(0, 1).Draw(t, "too long"))
				}
				value := strings.Repeat("1", size)
				ttl := rapid.SampledFrom([]time.Duration{0, time.Hour, 1}).Draw(t, "ttl")
				allowed := size <= room(at)
				_, err := kv.Set(t.Context(), at.bucket, at.key, []byte(value), capability.SetOptions{TTL: ttl})
				check(err, allowed)
				if allowed {
					values[at] = value
				}
				if allowed && ttl == 1 { // expires at once
					delete(values, at)
				}
			},
			"delete": func(t *rapid.T) {
				at := at(t)
				_, err := kv.Delete(t.Context(), at.bucket, at.key, nil)
				check(err, true)
				delete(values, at)
			},
			"increment": func(t *rapid.T) {
				at, by := at(t), rapid.Int64Range(-1, 1e18).Draw(t, "by")
				old, ok := values[at]
				if !ok {
					old = "0"
				}
				n, err := strconv.ParseInt(old, 10, 64)
				if err != nil || n > 1e18 {
					t.Skip("not a small number")
				}
				sum := strconv.FormatInt(n+by, 10)
				allowed := len(sum) <= room(at)
				_, err = kv.Increment(t.Context(), at.bucket, at.key, by)
				check(err, allowed)
				if allowed {
					values[at] = sum
				}
			},
		})
	})
}
