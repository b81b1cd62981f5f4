package kv

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/share"
	"github.com/wasmatrix/wasmatrix/store/kv/decimal"
)

// redisEngine stores each key of a bucket as a hash {v: value, r: revision} with a Redis TTL. Redis
// can't list keys in order, so each bucket also has a sorted set of its keys. A second sorted set
// has their expiry times, so that expired keys can be removed from the first. One more key has the
// last revision. Each call is one atomic script. All data of a bucket has the same hash tag, so a
// Redis cluster keeps it on one node.
type redisEngine struct {
	backend capability.Backend
	prefix  string
	conns   share.Pools // by the address of a server

	mu     sync.Mutex // guards what follows
	pools  map[string]*redis.Pool
	closed bool
	// The known servers, at least the backend's. The first is asked for slots whose server is
	// unknown. In a cluster, it redirects the call.
	servers []string
	owners  map[uint16]string // the servers of slots
}

const (
	// The most open and idle connections to each server. Further calls wait.
	redisConns, redisIdle = 64, 8
	// A connection that was idle for redisTry is tested before use. It is closed after redisKeep.
	redisTry, redisKeep = time.Second, 5 * time.Minute
	// How often a call is sent to another server, or again to the same address.
	redisHops = 5
	// The delay before a call is repeated whose keys are moving to another server of a cluster.
	redisPause = 50 * time.Millisecond
	// How long Redis keeps the key that a health check writes.
	redisCheckKept = time.Minute
)

func openRedis(cfg Config) Engine {
	return &redisEngine{
		backend: cfg.Backend, prefix: "wasmatrix:{" + escape(cfg.ProviderID, '%', "-._") + ":",
		pools: map[string]*redis.Pool{}, servers: slices.Clone(cfg.Backend.Hosts), owners: map[uint16]string{},
		conns: share.Pools{Limits: share.Limits{Size: redisConns}},
	}
}

// redisHead begins every script. KEYS are the key's hash, and the bucket's keys, expiry times and
// counter. ARGV are the key and the prefix of all hashes of the bucket.
const redisHead = `
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
for _, key in ipairs(redis.call('ZRANGEBYSCORE', KEYS[3], '-inf', now, 'LIMIT', 0, 16)) do
	if redis.call('EXISTS', ARGV[2] .. key) == 0 then
		redis.call('ZREM', KEYS[2], key)
		redis.call('ZREM', KEYS[3], key)
	end -- expired
end

-- Revisions increase with the time. So none is used twice if the counter was evicted, or if a
-- failover lost the latest writes.
local function revise()
	local last = tonumber(redis.call('GET', KEYS[4]) or '0')
	local revision = string.format('%.0f', math.max(last + 1, time[1] * 1000000 + time[2]))
	redis.call('SET', KEYS[4], revision)
	return revision
end
`

// redisKeys is the number of KEYS of each script.
const redisKeys = 4

var (
	// ARGV: value, TTL in milliseconds or 0, required revision or "".
	redisSet = newRedisScript(`
local old = redis.call('HGET', KEYS[1], 'r') or '0'
if ARGV[5] ~= '' and ARGV[5] ~= old then return {'conflict', old} end
local revision = revise()
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], 'v', ARGV[3], 'r', revision)
redis.call('ZADD', KEYS[2], 0, ARGV[1])
if ARGV[4] == '0' then
	redis.call('ZREM', KEYS[3], ARGV[1])
else
	redis.call('PEXPIRE', KEYS[1], ARGV[4])
	redis.call('ZADD', KEYS[3], now + tonumber(ARGV[4]), ARGV[1])
end
return {'done', revision}`)

	// ARGV: required revision or "".
	redisDelete = newRedisScript(`
local old = redis.call('HGET', KEYS[1], 'r') or '0'
if ARGV[3] ~= '' and ARGV[3] ~= old then return {'conflict', old} end
redis.call('DEL', KEYS[1])
redis.call('ZREM', KEYS[2], ARGV[1])
redis.call('ZREM', KEYS[3], ARGV[1])
return {'done', old}`)

	// ARGV: the number to add. Lua numbers have 53 bits, so the sum is returned as text.
	redisIncrement = newRedisScript(`
local sum = redis.pcall('HINCRBY', KEYS[1], 'v', ARGV[3])
if type(sum) == 'table' and sum.err then
	if string.find(sum.err, 'overflow', 1, true) then return {'overflow', '0'} end
	if string.find(sum.err, 'not an integer', 1, true) then return {'number', '0'} end
	return sum
end
redis.call('HSET', KEYS[1], 'r', revise())
redis.call('ZADD', KEYS[2], 0, ARGV[1])
return {'done', redis.call('HGET', KEYS[1], 'v')}`)

	// ARGV: the first key, the end of the range, and the number of keys.
	redisList = newRedisScript(`
local start, wanted, keys = ARGV[3], tonumber(ARGV[5]), {}
while true do
	local some = redis.call('ZRANGEBYLEX', KEYS[2], start, ARGV[4], 'LIMIT', 0, wanted)
	for _, key in ipairs(some) do
		if redis.call('EXISTS', ARGV[2] .. key) == 1 then keys[#keys + 1] = key end -- others expired
	end
	if #keys >= wanted or #some < wanted then return keys end
	start = '(' .. some[#some]
end`)
)

func (e *redisEngine) keys(bucket, key string) []string {
	b := e.prefix + escape(bucket, '%', "-._") + "}:"
	return []string{b + "k:" + key, b + "keys", b + "times", b + "last"}
}

func newRedisScript(body string) *redis.Script { return redis.NewScript(redisKeys, redisHead+body) }

// eval runs a script and returns its result.
func (e *redisEngine) eval(
	ctx context.Context, script *redis.Script, keys []string, args []any,
) (answer []string, err error) {
	all := make([]any, 0, len(keys)+len(args))
	for _, k := range keys {
		all = append(all, k)
	}
	all = append(all, args...)
	err = e.do(ctx, keys[0], func(c redis.Conn, _ string) (err error) {
		answer, err = redis.Strings(script.DoContext(ctx, c, all...))
		return err
	})
	return answer, err
}

// run runs a script that returns a word and a number. It returns the number, or an error for the
// word.
func (e *redisEngine) run(ctx context.Context, script *redis.Script, bucket, key string, args ...any) (string, error) {
	keys := e.keys(bucket, key)
	answer, err := e.eval(ctx, script, keys, append([]any{key, keys[0][:len(keys[0])-len(key)]}, args...))
	switch {
	case err != nil:
		return "", err
	case len(answer) != 2:
		return "", fmt.Errorf("a redis script returned %d values", len(answer))
	}
	switch answer[0] {
	case "done":
		return answer[1], nil
	case "conflict":
		n, err := strconv.ParseUint(answer[1], 10, 64)
		if err != nil {
			return "", err
		}
		return "", capability.WrongRevision(n)
	case "number":
		return "", capability.Errorf(capability.InvalidRequest, "%w", decimal.ErrNotNumber)
	case "overflow":
		return "", capability.Errorf(capability.InvalidRequest, "%w", decimal.ErrOverflow)
	}
	return "", fmt.Errorf("a redis script returned %q", answer[0])
}

// Check implements [Engine]. It writes to each primary.
func (e *redisEngine) Check(ctx context.Context) error {
	addrs, ids := map[string]bool{}, map[string]bool{} // of the primaries that work; some have several addresses
	for n, primaries := 0, 1; len(ids) < primaries && n < 100*primaries; n++ {
		key := fmt.Sprintf("%scheck:%d}", e.prefix, n)
		slot := redisSlot(key)
		if addr, known := e.owner(slot); known && addrs[addr] {
			continue
		}
		if err := e.do(ctx, key, func(c redis.Conn, addr string) error {
			if _, err := redis.DoContext(c, ctx, "SET", key, "", "PX", redisCheckKept.Milliseconds()); err != nil {
				return err
			}
			id, err := redis.String(redis.DoContext(c, ctx, "CLUSTER", "MYID"))
			if err == nil {
				e.learn(slot, addr)
				primaries, err = redisPrimaries(ctx, c)
			}
			if _, answered := errors.AsType[redis.Error](err); err != nil && !answered { // else, there is no cluster
				return err
			}
			addrs[addr], ids[id] = true, true
			return redisEvicts(ctx, c)
		}); err != nil {
			return err
		}
	}
	return nil
}

// redisPrimaries returns the number of primaries in a cluster.
func redisPrimaries(ctx context.Context, c redis.Conn) (int, error) {
	info, err := redis.String(redis.DoContext(c, ctx, "CLUSTER", "INFO"))
	if err != nil {
		return 1, err
	}
	return strconv.Atoi(redisField(info, "cluster_size"))
}

// redisField returns a value from the output of an INFO command.
func redisField(info, name string) string {
	_, value, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ = strings.Cut(value, "\r")
	return value
}

// redisEvicts returns an error if the server has deleted keys without a TTL to free memory. Those
// that list the keys of a bucket may be among them.
func redisEvicts(ctx context.Context, c redis.Conn) error {
	info, err := redis.String(redis.DoContext(c, ctx, "INFO"))
	if _, denied := errors.AsType[redis.Error](err); denied {
		return nil // the user may not ask
	}
	policy, evicted := redisField(info, "maxmemory_policy"), redisField(info, "evicted_keys")
	if strings.HasPrefix(policy, "allkeys-") && evicted != "" && evicted != "0" {
		return capability.Errorf(capability.Unavailable,
			"the Redis server is full and has deleted %s keys, so lists of keys may be incomplete; "+
				"set its maxmemory-policy to noeviction instead of %s, or raise its maxmemory", evicted, policy)
	}
	return err
}

// Get implements [capability.KV].
func (e *redisEngine) Get(ctx context.Context, bucket, key string) (entry capability.Entry, err error) {
	at := e.keys(bucket, key)[0]
	err = e.do(ctx, at, func(c redis.Conn, _ string) error {
		got, err := redis.ByteSlices(redis.DoContext(c, ctx, "HMGET", at, "v", "r"))
		switch {
		case err != nil:
			return err
		case len(got) != 2:
			return fmt.Errorf("redis returned %d values for HMGET", len(got))
		case got[1] == nil:
			return capability.NoKey(bucket, key)
		}
		entry.Value = got[0]
		entry.Revision, err = strconv.ParseUint(string(got[1]), 10, 64)
		return err
	})
	return entry, err
}

// Exists implements [capability.KV].
func (e *redisEngine) Exists(ctx context.Context, bucket, key string) (revision uint64, ok bool, err error) {
	at := e.keys(bucket, key)[0]
	err = e.do(ctx, at, func(c redis.Conn, _ string) (err error) {
		revision, err = redis.Uint64(redis.DoContext(c, ctx, "HGET", at, "r"))
		if ok = err == nil; errors.Is(err, redis.ErrNil) {
			err = nil
		}
		return err
	})
	return revision, ok, err
}

func revisionText(revision *uint64) string {
	if revision == nil {
		return ""
	}
	return strconv.FormatUint(*revision, 10)
}

// Set implements [capability.KV].
func (e *redisEngine) Set(ctx context.Context, bucket, key string, value []byte, o capability.SetOptions) (uint64, error) {
	ms := int64(o.TTL / time.Millisecond)
	if o.TTL%time.Millisecond > 0 {
		ms++
	}
	text, err := e.run(ctx, redisSet, bucket, key, value, ms, revisionText(o.IfRevision))
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(text, 10, 64)
}

// Delete implements [capability.KV].
func (e *redisEngine) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (bool, error) {
	text, err := e.run(ctx, redisDelete, bucket, key, revisionText(ifRevision))
	return err == nil && text != "0", err
}

// Increment implements [capability.KV].
func (e *redisEngine) Increment(ctx context.Context, bucket, key string, by int64) (int64, error) {
	text, err := e.run(ctx, redisIncrement, bucket, key, by)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(text, 10, 64)
}

// List implements [capability.KV].
func (e *redisEngine) List(ctx context.Context, bucket, prefix, after string, limit int) ([]string, bool, error) {
	keys := e.keys(bucket, "")
	start, end := "["+from(prefix, after), "+"
	if behind := behind(prefix); behind != "" {
		end = "(" + behind
	}
	list, err := e.eval(ctx, redisList, keys, []any{"", keys[0], start, end, limit + 1})
	if err != nil {
		return nil, false, err
	}
	list, more := cut(list, limit)
	return list, more, nil
}

// behind returns the first string that sorts after all strings with the prefix, or "" if there is
// none.
func behind(prefix string) string {
	b := []byte(prefix)
	for i := len(b) - 1; i >= 0; i-- {
		if b[i] < 0xff {
			b[i]++
			return string(b[:i+1])
		}
	}
	return ""
}
