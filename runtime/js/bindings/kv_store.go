package bindings

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
)

const (
	maxKVValue = 25 << 20

	// kvMark begins a value that has a head. No text in UTF-8 begins like this.
	kvMark = "\xffwasmatrix-kv\n"
	// A large value has an id. The key kvValues+ID has the name of the app's key, and exists for as
	// long as any of the keys kvParts+ID/N, which have the bytes.
	kvValues = reserved + "values/"
	kvParts  = reserved + "parts/"

	// Parts that no key refers to are removed after kvAbandoned. Their writer must be done long
	// before, even if its clock differs.
	kvWriteWithin = 15 * time.Minute
	kvAbandoned   = time.Hour
	// kvSweep is how many large values one write examines.
	kvSweep = 32
)

// kvHead is a line of JSON after [kvMark]. The value follows it, unless it is in parts.
type kvHead struct {
	Metadata json.RawMessage `json:"metadata,omitzero"`
	ID       string          `json:"id,omitzero"`
	Size     int             `json:"size,omitzero"`
}

// kvEntry is what an app's key has.
type kvEntry struct {
	capability.Entry
	kvHead
}

// namespace stores the values of KV in a bucket of keys.
type namespace struct {
	provider

	bucket string
	left   *leftovers
}

// lookUp returns what a key has, without the parts of a large value, or nil.
func (s namespace) lookUp(ctx context.Context, key string) (*kvEntry, error) {
	stored, err := s.session.Get(ctx, s.id, s.bucket, key)
	if is(err, capability.NotFound) {
		return nil, nil //nolint:nilnil // see above
	} else if err != nil {
		return nil, err
	}
	return decodeEntry(stored), nil
}

// decodeEntry takes anything without a valid head for a plain value.
func decodeEntry(stored capability.Entry) *kvEntry {
	var head kvHead
	rest, marked := bytes.CutPrefix(stored.Value, []byte(kvMark))
	if !marked {
		return &kvEntry{Entry: stored}
	}
	line, value, ok := bytes.Cut(rest, []byte("\n"))
	if !ok || json.Unmarshal(line, &head) != nil || head.Size < 0 || head.Size > maxKVValue {
		return &kvEntry{Entry: stored}
	}
	stored.Value = value
	return &kvEntry{stored, head}
}

// get returns what a key has, or nil. Parts never change, so a value is complete or parts are
// missing. They are if the key has been written meanwhile.
func (s namespace) get(ctx context.Context, key string) (*kvEntry, error) {
	for tried := ""; ; {
		e, err := s.lookUp(ctx, key)
		switch {
		case e == nil || e.ID == "":
			return e, err
		case e.ID == tried:
			return nil, fmt.Errorf("parts of the value of %q have been deleted from its bucket: write the key again", key)
		}
		if e.Value, err = s.readParts(ctx, e.kvHead); !is(err, capability.NotFound) {
			return e, err
		}
		tried = e.ID
	}
}

func (s namespace) readParts(ctx context.Context, head kvHead) ([]byte, error) {
	if err := ram.Borrow(ctx, int64(head.Size)); err != nil {
		return nil, err
	}
	defer ram.Repay(ctx, int64(head.Size)) // the result counts from then on
	value := make([]byte, head.Size)
	parts := slices.Collect(slices.Chunk(value, capability.MaxValue))
	return value, inParallel(ctx, len(parts), func(ctx context.Context, n int) error {
		part, err := s.session.Get(ctx, s.id, s.bucket, partKey(head.ID, n))
		if err == nil && len(part.Value) != len(parts[n]) {
			return capability.Errorf(capability.NotFound, "another guest has changed a part")
		}
		copy(parts[n], part.Value)
		return err
	})
}

func partKey(id string, n int) string { return kvParts + id + "/" + strconv.Itoa(n) }

// put writes a key. expires is zero for never.
func (s namespace) put(ctx context.Context, key string, body io.Reader, metadata json.RawMessage, expires time.Time) error {
	start, err := io.ReadAll(io.LimitReader(body, capability.MaxValue+1))
	if err != nil {
		return err
	}
	head := kvHead{Metadata: metadata}
	value, err := encodeEntry(head, start)
	if err != nil {
		return err
	}
	if len(value) > capability.MaxValue {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, kvWriteWithin)
		defer stop()
		head.ID = newID()
		s.left.note(s.sweep(ctx))
		if head.Size, err = s.writeParts(ctx, key, head.ID, io.MultiReader(bytes.NewReader(start), body), expires); err != nil {
			s.left.note(s.removeParts(ctx, head.ID))
			return err
		}
		if value, err = encodeEntry(head, nil); err != nil {
			return err
		}
	}
	return s.replace(ctx, key, func() error { return s.set(ctx, key, value, expires) })
}

func encodeEntry(head kvHead, value []byte) ([]byte, error) {
	if head.Metadata == nil && head.ID == "" && !bytes.HasPrefix(value, []byte(kvMark)) {
		return value, nil
	}
	line, err := json.Marshal(head)
	return slices.Concat([]byte(kvMark), line, []byte("\n"), value), err
}

func (s namespace) set(ctx context.Context, key string, value []byte, expires time.Time) error {
	var o capability.SetOptions
	if !expires.IsZero() {
		o.TTL = max(time.Until(expires), time.Millisecond)
	}
	_, err := s.session.Set(ctx, s.id, s.bucket, key, value, o)
	return err
}

func (s namespace) writeParts(ctx context.Context, key, id string, body io.Reader, expires time.Time) (size int, err error) {
	if !expires.IsZero() {
		expires = expires.Add(time.Minute) // they must outlast the key
	}
	if err := s.set(ctx, kvValues+id, []byte(key), expires); err != nil {
		return 0, err
	}
	for n := 0; ; n++ {
		part, err := io.ReadAll(io.LimitReader(body, capability.MaxValue))
		switch size += len(part); {
		case err != nil || len(part) == 0:
			return size, err
		case size > maxKVValue:
			return 0, valueTooLarge(size)
		}
		if err := s.set(ctx, partKey(id, n), part, expires); err != nil {
			return 0, err
		}
	}
}

func (s namespace) delete(ctx context.Context, key string) error {
	return s.replace(ctx, key, func() error {
		_, err := s.session.Delete(ctx, s.id, s.bucket, key, nil)
		return err
	})
}

// replace changes a key, and then removes the parts of its old value. If the guest ends in between,
// or another one writes in between, a later sweep finds them.
func (s namespace) replace(ctx context.Context, key string, change func() error) error {
	if !slices.Contains(s.grant.GetPermissions(), capability.KVRead) {
		return change()
	}
	old, err := s.lookUp(ctx, key)
	if err == nil {
		err = change()
	}
	switch {
	case err != nil:
		return err
	case old != nil && old.ID != "":
		s.left.note(s.removeParts(ctx, old.ID))
	case sometimes():
		s.left.note(s.sweep(ctx))
	}
	return nil
}

func (s namespace) removeParts(ctx context.Context, id string) error {
	keys, _, err := s.session.List(ctx, s.id, s.bucket, kvParts+id+"/", "", 0)
	remove := func(ctx context.Context, key string) error {
		_, err := s.session.Delete(ctx, s.id, s.bucket, key, nil)
		return err
	}
	if err == nil {
		err = inParallel(ctx, len(keys), func(ctx context.Context, n int) error { return remove(ctx, keys[n]) })
	}
	if err != nil {
		return err
	}
	return remove(ctx, kvValues+id)
}

// sweep examines some large values at random, and removes those that their key doesn't refer to.
func (s namespace) sweep(ctx context.Context) error {
	var ids []string
	for after, more := "", true; more; {
		keys, rest, err := s.session.List(ctx, s.id, s.bucket, kvValues, after, 0)
		if err != nil {
			return err
		}
		for _, after = range keys {
			id := strings.TrimPrefix(after, kvValues)
			if age, ok := ageOf(id); ok && age > kvAbandoned {
				ids = append(ids, id)
			}
		}
		more = rest && len(keys) > 0
	}
	rand.Shuffle(len(ids), func(a, b int) { ids[a], ids[b] = ids[b], ids[a] })
	var failures []error
	for _, id := range ids[:min(len(ids), kvSweep)] {
		owner, err := s.lookUp(ctx, kvValues+id)
		if owner != nil {
			var now *kvEntry
			if now, err = s.lookUp(ctx, string(owner.Value)); err == nil && (now == nil || now.ID != id) {
				err = s.removeParts(ctx, id)
			}
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}
