package bindings

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	jshttp "github.com/wasmatrix/wasmatrix/runtime/js/http"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Overlapping are the functions that may return a ticket, and the one that redeems it.
var Overlapping = native.Functions{
	"bindingRedeem": native.Redeem, "d1Run": d1Run, "queueSend": queueSend,
	"kvGet": kvGet, "kvPut": kvPut, "kvDelete": kvDelete, "kvList": kvList,
	"r2Head": r2Head, "r2Get": r2Get, "r2Put": r2Put, "r2Delete": r2Delete, "r2List": r2List,
}

// Functions are the others that the TypeScript of this directory declares.
var Functions = native.Functions{
	"bindingGranted": granted,

	"r2CreateUpload": r2CreateUpload, "r2UploadPart": r2UploadPart, "r2CompleteUpload": r2CompleteUpload,
	"r2AbortUpload": r2AbortUpload,

	"queueSendWithin": queueSendWithin, "queueBatch": queueBatch, "queueVerdict": queueVerdict,

	"messagePublish": messagePublish, "messageRequest": messageRequest, "messageSubscribe": messageSubscribe,
	"messageReceive": messageReceive, "messageUnsubscribe": messageUnsubscribe,

	"blobSign": blobSign, "rateLimit": rateLimit,

	"cacheMatch": cacheMatch, "cachePut": cachePut, "cacheDelete": cacheDelete,
}

// granted reports whether the instance has a grant of a type. While the script loads, it may.
func granted(c *native.Call) (any, error) {
	providerType := c.Text(0)
	return c.Loading || c.Session != nil && c.Session.GrantOf(providerType) != nil, nil
}

// provider is where a binding keeps its data.
type provider struct {
	session *capability.Session
	grant   *capability.Grant
	id      string
}

func providerOf(c *native.Call, providerType string) (p provider, err error) {
	if p.session, err = c.Granted(); err != nil {
		return p, err
	}
	if p.grant = p.session.GrantOf(providerType); p.grant == nil {
		return p, capability.Errorf(capability.UnknownGrant, "this instance has no grant of a capability of type %s: "+
			"add one to the app file, or run wasmatrix capability grant", providerType)
	}
	p.id = p.grant.GetCapabilityId()
	return p, nil
}

// blocking runs a function that calls the session.
func blocking[T any](c *native.Call, do func(ctx context.Context) (T, error)) (result T, err error) {
	c.Block(func() { result, err = do(c.Ctx) })
	return result, err
}

// maxTransfers is how many streams of a run are stored at once, as each needs buffers of the node.
// The others wait. Workers have the same limit.
const maxTransfers = 6

type transfers struct{ slots chan struct{} }

// withBody calls store with argument n, which is an Upload of the part http. The script must go on
// while a stream is stored, so the result is then a promise.
func withBody(c *native.Call, n int, store func(ctx context.Context, body io.Reader) (any, error)) (any, error) {
	if data, ok := wholeBody(c, n); ok {
		return blocking(c, func(ctx context.Context) (any, error) { return store(ctx, bytes.NewReader(data)) })
	}
	body, err := jshttp.Upload(c, n)
	if err != nil {
		return nil, err
	}
	t := native.State[transfers](c.Run)
	if t.slots == nil {
		t.slots = make(chan struct{}, maxTransfers)
	}
	return native.Later(func(ctx context.Context) (any, error) {
		select {
		case t.slots <- struct{}{}:
			defer func() { <-t.slots }()
			return store(ctx, body)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}), nil
}

// putBody is like withBody for the third argument. A whole body may overlap with other calls.
func putBody(c *native.Call, in native.Store, key string, store func(context.Context, io.Reader) (any, error)) (any, error) {
	data, ok := wholeBody(c, 2)
	if !ok {
		return withBody(c, 2, store)
	}
	return c.Overlap(native.Request{
		Store: in, Key: key, Writes: true, Size: len(data), Keep: func() { data = bytes.Clone(data) },
		Do: func(ctx context.Context, _ int) (any, error) { return store(ctx, bytes.NewReader(data)) },
	})
}

// wholeBody returns argument n if it is text or bytes.
func wholeBody(c *native.Call, n int) (data []byte, ok bool) {
	if n >= len(c.Args) {
		return nil, false
	}
	if text, ok := c.Args[n].(string); ok {
		return []byte(text), true
	}
	data, ok = c.Args[n].([]byte)
	return data, ok
}

// inParallel calls do for the numbers below count, a few at a time, and returns the first error.
func inParallel(ctx context.Context, count int, do func(ctx context.Context, n int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(8)
	for n := range count {
		if ctx.Err() != nil {
			group.Go(func() error { return capability.FromError(ctx.Err()) }) // unless a call has failed first
			break
		}
		group.Go(func() (err error) {
			defer func() {
				if p := recover(); p != nil { // a bug in an engine must end only this call
					err = capability.Errorf(capability.Internal, "internal error: %v", p)
				}
			}()
			return do(ctx, n)
		})
	}
	return group.Wait()
}

func is(err error, s capability.Status) bool {
	return err != nil && capability.FromError(err).Status == s
}

// reserved begins the keys and blobs that the bindings store for themselves. It begins with the
// last code point, so they follow the app's own in lists.
const reserved = "\U0010FFFFwasmatrix/"

// newID returns a unique name of 42 characters that begins with the time.
func newID() string { return fmt.Sprintf("%016x%s", time.Now().Unix(), rand.Text()) }

// ageOf returns how long ago [newID] has returned a name, or false if it can't have.
func ageOf(id string) (time.Duration, bool) {
	if len(id) != 42 || strings.Contains(id, "/") {
		return 0, false
	}
	seconds, err := strconv.ParseInt(id[:16], 16, 64)
	return time.Since(time.Unix(seconds, 0)), err == nil
}

// sometimes reports whether a write should also remove what interrupted writes have left.
func sometimes() bool { return mathrand.IntN(256) == 0 } //nolint:gosec // no secret

// leftovers has the first reason why a write that has succeeded couldn't remove what is no longer
// needed. It is logged when the run has ended, as only the guest's goroutine may write to the log.
type leftovers struct {
	log   io.Writer
	first atomic.Pointer[error]
}

func leftoversOf(r *native.Run) *leftovers {
	l := native.State[leftovers](r)
	l.log = r.Stderr
	return l
}

func (l *leftovers) note(err error) {
	if err != nil && !is(err, capability.Interrupted) {
		l.first.CompareAndSwap(nil, &err)
	}
}

// Close writes the reason to the log.
func (l *leftovers) Close() {
	if err := l.first.Load(); err != nil && l.log != nil {
		fmt.Fprintln(l.log, "a binding could not free unused space; a later write tries again:", *err)
	}
}
