//go:build !wasip1

package abi

import "sync/atomic"

// Host takes the place of a node in unit tests. Its methods are the functions of
// docs/reference/guest-abi.md. They may be called concurrently, and must not keep the bytes of
// their arguments.
type Host interface {
	BlobHost

	KVGet(capability, bucket, key string) Answer
	KVExists(capability, bucket, key string) Answer
	KVSet(capability, bucket, key string, value []byte, ttl, ifRevision int64) Answer
	KVDelete(capability, bucket, key string, ifRevision int64) Answer
	KVIncrement(capability, bucket, key string, by int64) Answer
	KVList(capability, bucket, prefix, after string, limit int32) Answer

	MsgPublish(capability, subject string, message []byte) Answer
	MsgRequest(capability, subject string, message []byte, timeout int64) Answer
	MsgReply(answer []byte) Answer
	MsgSubscribe(capability, subject string, flags uint32) Answer
	MsgUnsubscribe(subscription uint32) Answer
	MsgReceive(subscription uint32, timeout int64) Answer
	MsgDropped() Answer

	SQLDialect(capability, database string) Answer
	SQLRun(connection uint32, capability, database, statement string, args, names []byte, flags uint32, timeout int64) Answer
	SQLInTransaction(connection uint32) bool
	SQLClose(connection uint32)

	QueueSend(capability, queue string, data []byte, key string, delay, connection int64) Answer
}

// Answer is the outcome of a call.
type Answer struct {
	Value  int32  // what the function returns; a status if it has failed
	Result []byte // for result_read
	Number int64  // for result_number
	Code   string // for sql_error_code
}

type numberedHost struct {
	Host

	number uint64
}

var (
	current atomic.Pointer[numberedHost]
	hosts   atomic.Uint64
	last    Answer // guarded by Calling
)

// Use passes all calls to a host, until end is called.
func Use(h Host) (end func()) {
	current.Store(&numberedHost{h, hosts.Add(1)})
	return func() { current.Store(nil) }
}

// HostNumber changes with the host, so that the SDK can forget what it knows about the last one.
func HostNumber() uint64 {
	if h := current.Load(); h != nil {
		return h.number
	}
	return 0
}

// call calls the host. The caller holds Calling, but other goroutines can make calls meanwhile:
// a test must be able to send the message that its guest waits for.
func call(do func(Host) Answer) int32 {
	h := current.Load()
	if h == nil {
		return fail("this program is not running in wasmatrix; build it with GOOS=wasip1 GOARCH=wasm, " +
			"or call wasmatrixtest.Start in a test")
	}
	last = func() Answer {
		Calling.Unlock()
		defer Calling.Lock()
		return do(h.Host)
	}()
	return last.Value
}

// unavailable fails a call that a Host doesn't have.
func unavailable() int32 {
	return fail("HTTP requests and TCP connections work only in wasmatrix; build this program with GOOS=wasip1 GOARCH=wasm, " +
		"or use net/http's own transport and net.Dial in tests")
}

func fail(message string) int32 {
	last = Answer{Value: int32(ErrUnavailable.Status), Result: []byte(message)}
	return last.Value
}
