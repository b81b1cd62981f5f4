package bindings

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

const maxKVMetadata = 1024 // bytes of JSON

// kvRefusal is an error with the status and the text that KV has for it.
type kvRefusal struct {
	status int
	text   string
}

func (r *kvRefusal) Error() string { return r.text }

func refuseKV(status int, format string, args ...any) error {
	return &kvRefusal{status, fmt.Sprintf(format, args...)}
}

func valueTooLarge(size int) error {
	return refuseKV(http.StatusRequestEntityTooLarge, "Value length of %d exceeds limit of %d.", size, maxKVValue)
}

// kvError returns the error of a method for the script, or nil.
func kvError(method string, err error) error {
	if err == nil {
		return nil
	}
	status := http.StatusInternalServerError
	switch refusal, refused := errors.AsType[*kvRefusal](err); {
	case refused:
		status = refusal.status
	case is(err, capability.PermissionDenied):
		status = http.StatusForbidden
	}
	return native.Errorf("Error", "KV %s failed: %d %v", method, status, err)
}

// namespaceOf returns the namespace in the first argument, and the key or prefix in the second.
func namespaceOf(c *native.Call, method string) (s namespace, key string, err error) {
	s.bucket, key, s.left = c.Text(0), c.Text(1), leftoversOf(c.Run)
	switch {
	case len(key) > capability.MaxKey:
		err = refuseKV(http.StatusRequestURITooLong, "UTF-8 encoded length of %d exceeds key length limit of %d.",
			len(key), capability.MaxKey)
	case strings.HasPrefix(key, reserved):
		err = refuseKV(http.StatusBadRequest, "keys that begin with %+q are reserved", reserved)
	default:
		s.provider, err = providerOf(c, capability.TypeKV)
		return s, key, err
	}
	return s, key, kvError(method, err)
}

// kvGet returns the value of a key and the text of its metadata, or undefined. The third argument
// names the method in errors.
func kvGet(c *native.Call) (any, error) {
	method := c.Text(2)
	s, key, err := namespaceOf(c, method)
	if err != nil {
		return nil, err
	}
	return c.Overlap(native.Request{Store: native.Keys, Key: key, Do: func(ctx context.Context, _ int) (any, error) {
		e, err := s.get(ctx, key)
		if err != nil || e == nil {
			return nil, kvError(method, err)
		}
		return []any{e.Value, string(e.Metadata)}, nil
	}})
}

// kvPut takes a bucket, a key, a body, the text of its metadata, and when it expires in Unix
// seconds.
func kvPut(c *native.Call) (any, error) {
	s, key, err := namespaceOf(c, "PUT")
	if err != nil {
		return nil, err
	}
	var metadata json.RawMessage
	if c.Has(3) {
		metadata = []byte(c.Text(3))
	}
	var expires time.Time
	if c.Has(4) {
		expires = time.Unix(int64(c.Int(4)), 0)
	}
	if len(metadata) > maxKVMetadata {
		return nil, kvError("PUT", refuseKV(http.StatusRequestEntityTooLarge, "Metadata length of %d exceeds limit of %d.",
			len(metadata), maxKVMetadata))
	}
	return putBody(c, native.Keys, key, func(ctx context.Context, body io.Reader) (any, error) {
		if whole, ok := body.(interface{ Len() int }); ok && whole.Len() > maxKVValue {
			return nil, kvError("PUT", valueTooLarge(whole.Len()))
		}
		return nil, kvError("PUT", s.put(ctx, key, body, metadata, expires))
	})
}

func kvDelete(c *native.Call) (any, error) {
	s, key, err := namespaceOf(c, "DELETE")
	if err != nil {
		return nil, err
	}
	return c.Overlap(native.Request{Store: native.Keys, Key: key, Writes: true, Do: func(ctx context.Context, _ int) (any, error) {
		return nil, kvError("DELETE", s.delete(ctx, key))
	}})
}

type kvKey struct {
	Name       string          `json:"name"`
	Expiration int64           `json:"expiration,omitzero"`
	Metadata   json.RawMessage `json:"metadata,omitzero"`
}

type kvPage struct {
	Keys        []kvKey `json:"keys"`
	Complete    bool    `json:"list_complete"`
	Cursor      string  `json:"cursor,omitzero"`
	CacheStatus *string `json:"cacheStatus"`
}

// kvList takes a bucket, a prefix, a cursor and a limit.
func kvList(c *native.Call) (any, error) {
	s, prefix, err := namespaceOf(c, "GET")
	if err != nil {
		return nil, err
	}
	after, err := base64.StdEncoding.DecodeString(c.Text(2))
	if err != nil {
		return nil, kvError("GET", refuseKV(http.StatusBadRequest, "Invalid cursor: pass one that list has returned."))
	}
	limit := c.Int(3)
	return c.Overlap(native.Request{Store: native.Keys, Size: len(after), Do: func(ctx context.Context, _ int) (any, error) {
		page, err := s.list(ctx, prefix, string(after), limit)
		if err != nil {
			return nil, kvError("GET", err)
		}
		return native.AsJSON(page)
	}})
}

func (s namespace) list(ctx context.Context, prefix, after string, limit int) (page kvPage, err error) {
	names, more, err := s.session.List(ctx, s.id, s.bucket, prefix, after, limit)
	if err != nil {
		return page, err
	}
	if own := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, reserved) }); own >= 0 {
		names, more = names[:own], false
	}
	if page.Complete = !more || len(names) == 0; !page.Complete {
		page.Cursor = base64.StdEncoding.EncodeToString([]byte(names[len(names)-1]))
	}
	page.Keys = make([]kvKey, len(names))
	err = inParallel(ctx, len(names), func(ctx context.Context, n int) error {
		e, err := s.lookUp(ctx, names[n])
		if e == nil {
			return err
		}
		if page.Keys[n] = (kvKey{Name: names[n], Metadata: e.Metadata}); !e.Expires.IsZero() {
			page.Keys[n].Expiration = e.Expires.Add(100 * time.Millisecond).Unix() // its write took time, but clocks differ
		}
		return nil
	})
	page.Keys = slices.DeleteFunc(page.Keys, func(k kvKey) bool { return k.Name == "" }) // deleted meanwhile
	return page, err
}
