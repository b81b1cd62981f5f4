package provider

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/share"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/store/kv"
)

var _ = register(capability.TypeKV, driver{open: Engines.keys, local: localKV, remote: remoteKeys, serve: serveKV})

func (e Engines) keys(ctx context.Context, d Definition) (Engine, error) {
	store, err := kv.Open(ctx, kv.Config{
		Backend: d.Settings.Backend, ProviderID: d.ID, Quota: d.Settings.Quota, Log: e.Log.With("provider", d.ID),
	})
	if err != nil {
		return Engine{}, err
	}
	return Engine{
		Calls: store, Check: store.Check, Close: store.Close,
		Prompt: d.Settings.Backend.String() == capability.BackendMemory,
	}, nil
}

func localKV(h *Host, e *entry, c capability.Call) (any, error) {
	app := c.Caller.Database()
	if e.keys {
		return boundedKV{bounded{e.def.Settings.Timeout, h.life}, h.cfg.Keys.Store(e.def.ID, e.def.Settings.Quota), app}, nil
	}
	engine, err := e.serving()
	if err != nil || engine.Prompt {
		return engine.Calls, err
	}
	return boundedKV{bounded{e.def.Settings.Timeout, e.here.ctx}, engine.Calls.(capability.KV), app}, nil
}

// boundedKV applies the timeout to each call, and tells the engine whose call it is.
type boundedKV struct {
	bounded

	kv  capability.KV
	app string
}

func (b boundedKV) begin(ctx context.Context) (context.Context, func(*error)) {
	return b.bounded.begin(share.WithApp(ctx, b.app))
}

func (b boundedKV) Get(ctx context.Context, bucket, key string) (_ capability.Entry, err error) {
	ctx, end := b.begin(ctx)
	defer end(&err)
	return b.kv.Get(ctx, bucket, key)
}

func (b boundedKV) Exists(ctx context.Context, bucket, key string) (_ uint64, _ bool, err error) {
	ctx, end := b.begin(ctx)
	defer end(&err)
	return b.kv.Exists(ctx, bucket, key)
}

func (b boundedKV) Set(
	ctx context.Context, bucket, key string, value []byte, o capability.SetOptions,
) (_ uint64, err error) {
	ctx, end := b.begin(ctx)
	defer end(&err)
	return b.kv.Set(ctx, bucket, key, value, o)
}

func (b boundedKV) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (_ bool, err error) {
	ctx, end := b.begin(ctx)
	defer end(&err)
	return b.kv.Delete(ctx, bucket, key, ifRevision)
}

func (b boundedKV) Increment(ctx context.Context, bucket, key string, by int64) (_ int64, err error) {
	ctx, end := b.begin(ctx)
	defer end(&err)
	return b.kv.Increment(ctx, bucket, key, by)
}

func (b boundedKV) List(ctx context.Context, bucket, prefix, after string, limit int) (_ []string, _ bool, err error) {
	ctx, end := b.begin(ctx)
	defer end(&err)
	return b.kv.List(ctx, bucket, prefix, after, limit)
}

func remoteKeys(r remote) any {
	if r.keys {
		return &replicated{remoteKV{r}}
	}
	return &remoteKV{r}
}

// remoteKV calls a provider of type kv on other nodes.
type remoteKV struct{ remote }

var _ capability.KV = (*remoteKV)(nil)

// Get implements [capability.KV].
func (r *remoteKV) Get(ctx context.Context, bucket, key string) (capability.Entry, error) {
	resp, err := r.invoke(ctx, &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_KvGet{
		KvGet: &pb.KVGet{Bucket: bucket, Key: []byte(key)},
	}}, true)
	if err != nil {
		return capability.Entry{}, err
	}
	e := capability.Entry{Value: resp.GetKvEntry().GetValue(), Revision: resp.GetKvEntry().GetRevision()}
	if at := resp.GetKvEntry().GetExpiresAtMs(); at != 0 {
		e.Expires = time.UnixMilli(at)
	}
	return e, nil
}

// Exists implements [capability.KV].
func (r *remoteKV) Exists(ctx context.Context, bucket, key string) (uint64, bool, error) {
	resp, err := r.invoke(ctx, &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_KvGet{
		KvGet: &pb.KVGet{Bucket: bucket, Key: []byte(key), WithoutValue: true},
	}}, true)
	if err != nil {
		if capability.FromError(err).Status == capability.NotFound {
			return 0, false, nil
		}
		return 0, false, err
	}
	return resp.GetKvEntry().GetRevision(), true, nil
}

// Set implements [capability.KV].
func (r *remoteKV) Set(ctx context.Context, bucket, key string, value []byte, o capability.SetOptions) (uint64, error) {
	set := &pb.KVSet{Bucket: bucket, Key: []byte(key), Value: value, IfRevision: o.IfRevision}
	if o.TTL > 0 {
		set.Ttl = durationpb.New(o.TTL)
	}
	// Without a condition, the write is idempotent.
	req := &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_KvSet{KvSet: set}}
	resp, err := r.invoke(ctx, req, o.IfRevision == nil)
	return resp.GetKvWritten().GetRevision(), err
}

// Delete implements [capability.KV].
func (r *remoteKV) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (bool, error) {
	resp, err := r.invoke(ctx, &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_KvDelete{
		KvDelete: &pb.KVDelete{Bucket: bucket, Key: []byte(key), IfRevision: ifRevision},
	}}, false)
	return resp.GetKvDeleted().GetExisted(), err
}

// Increment implements [capability.KV].
func (r *remoteKV) Increment(ctx context.Context, bucket, key string, by int64) (int64, error) {
	resp, err := r.invoke(ctx, &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_KvIncrement{
		KvIncrement: &pb.KVIncrement{Bucket: bucket, Key: []byte(key), By: by},
	}}, false)
	return resp.GetKvIncremented().GetValue(), err
}

// List implements [capability.KV].
func (r *remoteKV) List(ctx context.Context, bucket, prefix, after string, limit int) ([]string, bool, error) {
	resp, err := r.invoke(ctx, &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_KvList{KvList: &pb.KVList{
		Bucket: bucket, Prefix: []byte(prefix), After: []byte(after), Limit: uint32(limit),
	}}}, true)
	if err != nil {
		return nil, false, err
	}
	keys := make([]string, 0, len(resp.GetKvKeys().GetKeys()))
	for _, k := range resp.GetKvKeys().GetKeys() {
		keys = append(keys, string(k))
	}
	return keys, resp.GetKvKeys().GetMore(), nil
}

func serveKV(ctx context.Context, in *invocation) (known bool, err error) {
	s, id, resp := in.session, in.id, in.resp
	switch op := in.req.GetOperation().(type) {
	case *pb.InvokeCapabilityRequest_KvGet:
		return true, serveGet(ctx, s, id, op.KvGet, resp)
	case *pb.InvokeCapabilityRequest_KvSet:
		o := capability.SetOptions{TTL: op.KvSet.GetTtl().AsDuration(), IfRevision: op.KvSet.IfRevision}
		revision, err := s.Set(ctx, id, op.KvSet.GetBucket(), string(op.KvSet.GetKey()), op.KvSet.GetValue(), o)
		resp.Result = &pb.InvokeCapabilityResponse_KvWritten{KvWritten: &pb.KVWritten{Revision: revision}}
		return true, err
	case *pb.InvokeCapabilityRequest_KvDelete:
		existed, err := s.Delete(ctx, id, op.KvDelete.GetBucket(), string(op.KvDelete.GetKey()), op.KvDelete.IfRevision)
		resp.Result = &pb.InvokeCapabilityResponse_KvDeleted{KvDeleted: &pb.KVDeleted{Existed: existed}}
		return true, err
	case *pb.InvokeCapabilityRequest_KvIncrement:
		sum, err := s.Increment(ctx, id, op.KvIncrement.GetBucket(), string(op.KvIncrement.GetKey()), op.KvIncrement.GetBy())
		resp.Result = &pb.InvokeCapabilityResponse_KvIncremented{KvIncremented: &pb.KVIncremented{Value: sum}}
		return true, err
	case *pb.InvokeCapabilityRequest_KvList:
		keys, more, err := s.List(
			ctx, id, op.KvList.GetBucket(), string(op.KvList.GetPrefix()), string(op.KvList.GetAfter()),
			int(op.KvList.GetLimit()),
		)
		page := &pb.KVKeys{More: more}
		for _, k := range keys {
			page.Keys = append(page.Keys, []byte(k))
		}
		resp.Result = &pb.InvokeCapabilityResponse_KvKeys{KvKeys: page}
		return true, err
	}
	return false, nil
}

func serveGet(ctx context.Context, s *capability.Session, id string, op *pb.KVGet, resp *pb.InvokeCapabilityResponse) error {
	if op.GetWithoutValue() {
		revision, ok, err := s.Exists(ctx, id, op.GetBucket(), string(op.GetKey()))
		if err == nil && !ok {
			err = capability.Errorf(capability.NotFound, "the key doesn't exist")
		}
		resp.Result = &pb.InvokeCapabilityResponse_KvEntry{KvEntry: &pb.KVEntry{Revision: revision}}
		return err
	}
	e, err := s.Get(ctx, id, op.GetBucket(), string(op.GetKey()))
	entry := &pb.KVEntry{Value: e.Value, Revision: e.Revision}
	if !e.Expires.IsZero() {
		entry.ExpiresAtMs = e.Expires.UnixMilli()
	}
	resp.Result = &pb.InvokeCapabilityResponse_KvEntry{KvEntry: entry}
	return err
}
