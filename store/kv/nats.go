package kv

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/kv/decimal"
)

// natsEngine stores the keys of a provider in its own JetStream KV bucket, which `nats kv` can
// read. A key is the last message of the subject $KV.wasmatrix_PROVIDER.BUCKET.KEY, and its
// revision is the sequence number of that message. Bucket and key are in hexadecimal, which
// preserves byte order and prefixes. JetStream lists subjects in no order, so a page of keys needs
// the headers of all keys in the bucket.
//
// The expiry time of a key is in a header, by the clock of the node that wrote it. Readers check
// it. NATS 2.11 and newer also remove the message a little later.
//
// NATS limits messages to max_payload, 1 MiB by default, including headers. The rest of a longer
// value is a second message, the tail, which is stored first and named by a header. A write removes
// the tail of the value that it replaces, unless it has no revision condition: then the old tail
// stays. With the default max_payload, tails have a few hundred bytes.
type natsEngine struct {
	conn     *nats.Conn
	js       jetstream.JetStream
	bucket   string // JetStream's
	replicas int    // 0 to leave them as they are

	mu     sync.Mutex       // guards what follows
	stream jetstream.Stream // nil until it is open
	ttl    bool             // the server removes expired messages
}

const (
	natsReconnect = 500 * time.Millisecond
	natsDial      = 2 * time.Second
	natsPing      = 5 * time.Second
	// Space for headers in a message.
	natsHeaders = 512
	// Delete markers are removed after this time, since a missing message means the same.
	natsMarkerTTL = time.Minute
	// The number of keys that a listing fetches at once.
	natsBatch = 1000

	headerOperation = "KV-Operation" // the same as JetStream's KV
	headerExpires   = "Wasmatrix-Expires"
	headerTail      = "Wasmatrix-Tail"
	deleted         = "DEL"
)

func openNATS(cfg Config) (Engine, error) {
	b := cfg.Backend
	o := []nats.Option{
		nats.Name("wasmatrix provider " + cfg.ProviderID), nats.Timeout(natsDial),
		nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1), nats.ReconnectWait(natsReconnect),
		nats.PingInterval(natsPing), nats.MaxPingsOutstanding(2), // more missing answers end a connection
		nats.IgnoreAuthErrorAbort(), // recover once the password is fixed on the server
		nats.ReconnectBufSize(-1),   // don't buffer while disconnected
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			cfg.Log.Debug("nats error", "backend", b.String(), "err", b.Scrub(err.Error()))
		}),
	}
	switch {
	case b.Password != "":
		o = append(o, nats.UserInfo(b.User, b.Password))
	case b.User != "":
		o = append(o, nats.Token(b.User))
	}
	conn, err := nats.Connect("nats://"+strings.Join(b.Hosts, ",nats://"), o...)
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(conn)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &natsEngine{
		conn: conn, js: js, bucket: "wasmatrix_" + escape(cfg.ProviderID, '_', "-"), replicas: b.Replicas,
	}, nil
}

// Close ends the connection.
func (e *natsEngine) Close() error {
	e.conn.Close()
	return nil
}

func (e *natsEngine) subject(bucket, key string) string {
	return "$KV." + e.bucket + "." + hex.EncodeToString([]byte(bucket)) + "." + hex.EncodeToString([]byte(key))
}

// message is the last message of a key's subject.
type message struct {
	seq     uint64 // 0 for none
	live    bool   // neither deleted nor expired
	value   []byte // without its tail
	expires time.Time
	tail    uint64 // sequence number; 0 for none
}

func expired(expires time.Time) bool { return !expires.IsZero() && !time.Now().Before(expires) }

func expiresOf(h nats.Header) time.Time {
	text := h.Get(headerExpires)
	if text == "" {
		return time.Time{}
	}
	ms, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{} // not written by wasmatrix
	}
	return time.UnixMilli(ms)
}

func (e *natsEngine) last(ctx context.Context, s jetstream.Stream, subject string) (m message, err error) {
	raw, err := s.GetLastMsgForSubject(ctx, subject)
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return m, nil
	}
	if err != nil {
		return m, e.forget(err)
	}
	m = message{seq: raw.Sequence, value: raw.Data, expires: expiresOf(raw.Header)}
	if text := raw.Header.Get(headerTail); text != "" {
		if m.tail, err = strconv.ParseUint(text, 10, 64); err != nil {
			return m, fmt.Errorf("invalid tail %q: %w", text, err)
		}
	}
	op := raw.Header.Get(headerOperation)
	m.live = op == "" && raw.Header.Get(jetstream.MarkerReasonHeader) == "" && !expired(m.expires)
	return m, nil
}

// tailTries is how often Get retries if the key is replaced after its message was read, but before
// its tail was.
const tailTries = 10

// Get implements [capability.KV].
func (e *natsEngine) Get(ctx context.Context, bucket, key string) (entry capability.Entry, err error) {
	s, err := e.open(ctx)
	if err != nil {
		return entry, err
	}
	for range tailTries {
		m, err := e.last(ctx, s, e.subject(bucket, key))
		switch {
		case err != nil:
			return entry, err
		case !m.live:
			return entry, capability.NoKey(bucket, key)
		case m.tail == 0:
			return capability.Entry{Value: m.value, Revision: m.seq}, nil
		}
		tail, err := s.GetMsg(ctx, m.tail)
		if err == nil {
			return capability.Entry{Value: append(m.value, tail.Data...), Revision: m.seq}, nil
		}
		if !errors.Is(err, jetstream.ErrMsgNotFound) {
			return entry, e.forget(err)
		}
	}
	return entry, capability.Errorf(capability.Internal, "a part of key %q in bucket %q is missing", key, bucket)
}

// Exists implements [capability.KV].
func (e *natsEngine) Exists(ctx context.Context, bucket, key string) (uint64, bool, error) {
	s, err := e.open(ctx)
	if err != nil {
		return 0, false, err
	}
	m, err := e.last(ctx, s, e.subject(bucket, key))
	if err != nil || !m.live {
		return 0, false, err
	}
	return m.seq, true, nil
}

// errMoved means that the key was written since it was read.
var errMoved = errors.New("the key was written meanwhile")

// publish stores a message. With on, the last message of the subject must have that sequence
// number.
func (e *natsEngine) publish(ctx context.Context, m *nats.Msg, on *uint64, ttl time.Duration) (uint64, error) {
	var o []jetstream.PublishOpt
	if on != nil {
		o = append(o, jetstream.WithExpectLastSequencePerSubject(*on))
	}
	e.mu.Lock()
	removes := e.ttl
	e.mu.Unlock()
	if removes && ttl > 0 {
		o = append(o, jetstream.WithMsgTTL(ttl))
	}
	ack, err := e.js.PublishMsg(ctx, m, o...)
	if apiErr, ok := errors.AsType[*jetstream.APIError](err); ok {
		switch apiErr.ErrorCode {
		case jetstream.JSErrCodeStreamWrongLastSequence, jetstream.JSErrCodeStreamWrongLastSequenceConstant:
			return 0, errMoved
		}
	}
	if err != nil {
		return 0, e.forget(err)
	}
	return ack.Sequence, nil
}

// put writes a key. With on, that must still be the last message, and put removes its tail.
func (e *natsEngine) put(
	ctx context.Context, s jetstream.Stream, bucket, key string, value []byte, expires time.Time, on *message,
) (uint64, error) {
	m := nats.NewMsg(e.subject(bucket, key))
	var ttl time.Duration
	if !expires.IsZero() {
		m.Header.Set(headerExpires, strconv.FormatInt(expires.UnixMilli(), 10))
		ttl = serverTTL(expires)
	}
	m.Data = value
	var tail uint64
	if most := int(e.conn.MaxPayload()) - natsHeaders; len(value) > most && most > 0 {
		if len(value) > 2*most {
			return 0, capability.Errorf(
				capability.Exhausted,
				"the value has %d bytes, but the NATS server limits messages to %d (max_payload)", len(value),
				e.conn.MaxPayload(),
			)
		}
		m.Data = value[:most]
		rest := nats.NewMsg("$KV." + e.bucket + ".tail." + nats.NewInbox()[len(nats.InboxPrefix):])
		rest.Data = value[most:]
		var err error
		if tail, err = e.publish(ctx, rest, nil, ttl); err != nil {
			return 0, err
		}
		m.Header.Set(headerTail, strconv.FormatUint(tail, 10))
	}
	var seq *uint64
	if on != nil {
		seq = &on.seq
	}
	revision, err := e.publish(ctx, m, seq, ttl)
	switch {
	case errors.Is(err, errMoved):
		e.dropTail(ctx, s, tail)
	case err == nil && on != nil:
		e.dropTail(ctx, s, on.tail)
	}
	return revision, err
}

// dropTail removes an unused tail. If that fails, the tail only takes space.
func (e *natsEngine) dropTail(ctx context.Context, s jetstream.Stream, tail uint64) {
	if tail != 0 {
		_ = s.DeleteMsg(ctx, tail)
	}
}

// serverTTL returns the TTL for the server in whole seconds, rounded up so that it never removes a
// key too early.
func serverTTL(expires time.Time) time.Duration {
	return max(time.Until(expires), 0).Truncate(time.Second) + 2*time.Second
}

// longest is the longest TTL that JetStream can compute with: a century.
const longest = 100 * 365 * 24 * time.Hour

// Set implements [capability.KV].
func (e *natsEngine) Set(ctx context.Context, bucket, key string, value []byte, o capability.SetOptions) (uint64, error) {
	s, err := e.open(ctx)
	if err != nil {
		return 0, err
	}
	var expires time.Time
	if o.TTL > 0 {
		expires = time.Now().Add(min(o.TTL, longest))
	}
	if o.IfRevision == nil {
		return e.put(ctx, s, bucket, key, value, expires, nil)
	}
	for {
		m, err := e.last(ctx, s, e.subject(bucket, key))
		if err != nil {
			return 0, err
		}
		if at := m.revision(); at != *o.IfRevision {
			return 0, capability.WrongRevision(at)
		}
		revision, err := e.put(ctx, s, bucket, key, value, expires, &m)
		if !errors.Is(err, errMoved) {
			return revision, err
		}
	}
}

// revision returns the revision that callers see: 0 for a deleted or expired key.
func (m message) revision() uint64 {
	if !m.live {
		return 0
	}
	return m.seq
}

// Delete implements [capability.KV].
func (e *natsEngine) Delete(ctx context.Context, bucket, key string, ifRevision *uint64) (bool, error) {
	s, err := e.open(ctx)
	if err != nil {
		return false, err
	}
	for {
		m, err := e.last(ctx, s, e.subject(bucket, key))
		if err != nil {
			return false, err
		}
		if at := m.revision(); ifRevision != nil && *ifRevision != at {
			return false, capability.WrongRevision(at)
		}
		if !m.live {
			return false, nil
		}
		marker := nats.NewMsg(e.subject(bucket, key))
		marker.Header.Set(headerOperation, deleted)
		_, err = e.publish(ctx, marker, &m.seq, natsMarkerTTL)
		if errors.Is(err, errMoved) {
			continue
		}
		if status, _ := diagnose(err); status == capability.Exhausted && s.DeleteMsg(ctx, m.seq) == nil {
			err = nil // the server had no space for the marker
		}
		if err == nil {
			e.dropTail(ctx, s, m.tail)
		}
		return err == nil, err
	}
}

// Increment implements [capability.KV].
func (e *natsEngine) Increment(ctx context.Context, bucket, key string, by int64) (int64, error) {
	s, err := e.open(ctx)
	if err != nil {
		return 0, err
	}
	for {
		m, err := e.last(ctx, s, e.subject(bucket, key))
		if err != nil {
			return 0, err
		}
		text, expires := m.value, m.expires
		switch {
		case !m.live:
			text, expires = []byte("0"), time.Time{}
		case m.tail != 0:
			text = nil // too long for a number
		}
		sum, err := decimal.Add(text, by)
		if err != nil {
			return 0, capability.Errorf(capability.InvalidRequest, "%w", err)
		}
		_, err = e.put(ctx, s, bucket, key, strconv.AppendInt(nil, sum, 10), expires, &m)
		if !errors.Is(err, errMoved) {
			return sum, err
		}
	}
}

// List implements [capability.KV].
func (e *natsEngine) List(ctx context.Context, bucket, prefix, after string, limit int) ([]string, bool, error) {
	s, err := e.open(ctx)
	if err != nil {
		return nil, false, err
	}
	within := "$KV." + e.bucket + "." + hex.EncodeToString([]byte(bucket)) + "."
	consumer, err := s.CreateConsumer(ctx, jetstream.ConsumerConfig{
		FilterSubject: within + "*", DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, AckPolicy: jetstream.AckNonePolicy,
		HeadersOnly: true, MemoryStorage: true, Replicas: 1, InactiveThreshold: 10 * time.Second,
	})
	if err != nil {
		return nil, false, e.forget(err)
	}
	defer func() { _ = s.DeleteConsumer(context.WithoutCancel(ctx), consumer.CachedInfo().Name) }() // otherwise it expires
	start := from(prefix, after)
	found := map[string]bool{}
	for pending := consumer.CachedInfo().NumPending; pending > 0; {
		batch, err := consumer.FetchNoWait(natsBatch)
		if err != nil {
			return nil, false, err
		}
		got := 0
		for m := range batch.Messages() {
			got++
			meta, err := m.Metadata()
			if err != nil {
				return nil, false, err
			}
			pending = meta.NumPending
			raw, err := hex.DecodeString(strings.TrimPrefix(m.Subject(), within))
			if err != nil {
				continue // not written by wasmatrix
			}
			key, h := string(raw), m.Headers()
			if key >= start && strings.HasPrefix(key, prefix) {
				// A key that was written during the listing comes twice. The later message counts.
				found[key] = h.Get(headerOperation) == "" && h.Get(jetstream.MarkerReasonHeader) == "" && !expired(expiresOf(h))
			}
		}
		if err := batch.Error(); err != nil {
			return nil, false, err
		}
		if got == 0 {
			break
		}
		if err := ctx.Err(); err != nil {
			return nil, false, err
		}
	}
	var keys []string
	for key, live := range found {
		if live {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	keys, more := cut(keys, limit)
	return keys, more, nil
}
