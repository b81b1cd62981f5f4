package provider

import (
	"context"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/capability/kv"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func (e Engines) keys(ctx context.Context, d Definition) (Engine, error) {
	store, err := kv.Open(ctx, kv.Config{
		Backend: d.Settings.Backend, ProviderID: d.ID, Quota: d.Settings.Quota, Log: e.Log.With("provider", d.ID),
	})
	if err != nil {
		return Engine{}, err
	}
	return Engine{
		KV: store, Check: store.Check, Close: store.Close,
		Prompt: d.Settings.Backend.String() == capability.BackendMemory,
	}, nil
}

// KV implements [capability.Directory].
func (h *Host) KV(c capability.Call) (capability.KV, error) {
	e, err := h.find(c, capability.TypeKV)
	if err != nil {
		return nil, err
	}
	if e.keys {
		return &replicated{remote{host: h, entry: e, call: c}}, nil
	}
	if kv, err := h.localKV(e); kv != nil || err != nil {
		return kv, err
	}
	return h.remote(e, c), nil
}

// localKV returns the store of a provider that this node serves, or nil.
func (h *Host) localKV(e *entry) (capability.KV, error) {
	if e.keys {
		if h.cfg.Keys == nil {
			return nil, nil
		}
		if _, self := h.cfg.Keys.Leader(); self {
			return boundedKV{bounded{e.def.Settings.Timeout, h.life}, h.cfg.Keys.Store(e.def.ID, e.def.Settings.Quota)}, nil
		}
		return nil, nil
	}
	if e.here == nil {
		return nil, nil
	}
	engine, err := e.serving()
	if err != nil {
		return nil, err
	}
	if engine.Prompt {
		return engine.KV, nil
	}
	return boundedKV{bounded{e.def.Settings.Timeout, e.here.ctx}, engine.KV}, nil
}

// boundedKV applies the timeout to each call.
type boundedKV struct {
	bounded

	kv capability.KV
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

// Get implements [capability.KV].
func (r *remote) Get(ctx context.Context, bucket, key string) (capability.Entry, error) {
	resp, err := r.invoke(ctx, &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_KvGet{
		KvGet: &pb.KVGet{Bucket: bucket, Key: []byte(key)},
	}}, true)
	if err != nil {
		return capability.Entry{}, err
	}
	return capability.Entry{Value: resp.GetKvEntry().GetValue(), Revision: resp.GetKvEntry().GetRevision()}, nil
}

// Exists implements [capability.KV].
func (r *remote) Exists(ctx context.Context, bucket, key string) (uint64, bool, error) {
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
func (r *remote) Set(ctx context.Context, bucket, key string, value []byte, o capability.SetOptions) (uint64, error) {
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
func (r *remote) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (bool, error) {
	resp, err := r.invoke(ctx, &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_KvDelete{
		KvDelete: &pb.KVDelete{Bucket: bucket, Key: []byte(key), IfRevision: ifRevision},
	}}, false)
	return resp.GetKvDeleted().GetExisted(), err
}

// Increment implements [capability.KV].
func (r *remote) Increment(ctx context.Context, bucket, key string, by int64) (int64, error) {
	resp, err := r.invoke(ctx, &pb.InvokeCapabilityRequest{Operation: &pb.InvokeCapabilityRequest_KvIncrement{
		KvIncrement: &pb.KVIncrement{Bucket: bucket, Key: []byte(key), By: by},
	}}, false)
	return resp.GetKvIncremented().GetValue(), err
}

// List implements [capability.KV].
func (r *remote) List(ctx context.Context, bucket, prefix, after string, limit int) ([]string, bool, error) {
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

func (h *Host) get(ctx context.Context, s *capability.Session, id string, op *pb.KVGet, resp *pb.InvokeCapabilityResponse) error {
	if op.GetWithoutValue() {
		revision, ok, err := s.Exists(ctx, id, op.GetBucket(), string(op.GetKey()))
		if err == nil && !ok {
			err = capability.Errorf(capability.NotFound, "the key doesn't exist")
		}
		resp.Result = &pb.InvokeCapabilityResponse_KvEntry{KvEntry: &pb.KVEntry{Revision: revision}}
		return err
	}
	e, err := s.Get(ctx, id, op.GetBucket(), string(op.GetKey()))
	resp.Result = &pb.InvokeCapabilityResponse_KvEntry{KvEntry: &pb.KVEntry{Value: e.Value, Revision: e.Revision}}
	return err
}
