package bindings

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
	jshttp "github.com/wasmatrix/wasmatrix/runtime/js/http"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// cacheKeyOf returns the key whose cache and URL are the first arguments.
func cacheKeyOf(c *native.Call) (cacheKey, error) {
	key := cacheKey{cache: c.Text(0), url: c.Text(1)}
	s, err := c.Granted()
	if err != nil {
		return key, err
	}
	if key.owner.app = s.App(); key.owner.app == "" {
		key.owner.instance = s.Caller().Name
	}
	return key, nil
}

// cacheMatch takes a key, the header of a request and its range. It returns undefined, or a status,
// a header, and the number and the length of a body.
func cacheMatch(c *native.Call) (any, error) {
	var wanted *byteRange
	request, now := header(c.Texts(2)), time.Now()
	c.Decode(3, &wanted)
	key, err := cacheKeyOf(c)
	if err != nil {
		return nil, err
	}
	if key.size()+request.size() > maxCachedHead {
		return nil, nil
	}
	e := cache.get(key, now)
	if e == nil || e.visitor != visitorOf(request, e.header) {
		return nil, nil
	}
	if c.BeforeSnapshot && c.Session.Watch != nil { // in a warm guest, the entry would never expire
		c.Session.Watch(capability.Step{Type: "cache", Operation: "match"})
	}
	status, body := e.status, e.body
	h := append(slices.Clone(e.header), "cf-cache-status", "HIT", "age", strconv.Itoa(int(now.Sub(e.born).Seconds())))
	switch {
	case isUnchanged(request, h):
		return []any{http.StatusNotModified, []string(h)}, nil
	case status == http.StatusNoContent:
		return []any{status, []string(h)}, nil
	case wanted != nil && status == http.StatusOK:
		part, ok := wanted.within(int64(len(body)))
		if !ok {
			h = header{"cf-cache-status", "HIT", "content-range", fmt.Sprintf("bytes */%d", len(body))}
			return []any{http.StatusRequestedRangeNotSatisfiable, []string(h)}, nil
		}
		h = append(h, "content-range", fmt.Sprintf("bytes %d-%d/%d", part.Offset, part.Offset+part.Length-1, len(body)))
		status, body = http.StatusPartialContent, body[part.Offset:][:part.Length]
	}
	handle, err := jshttp.AddBody(c.Run, io.NopCloser(bytes.NewReader(body)), len(e.body)) // the cache may drop it meanwhile
	return []any{status, []string(append(h, "content-length", strconv.Itoa(len(body)))), handle, len(body)}, err
}

// cachePut takes a key, the header of a request, and the status, the header and the body of its
// response. It is no error if the response may not be stored, or is too large.
func cachePut(c *native.Call) (any, error) {
	request, status, response := header(c.Texts(2)), c.Int(3), header(c.Texts(4))
	key, err := cacheKeyOf(c)
	if err != nil {
		return nil, err
	}
	if key.size()+max(request.size(), response.size()) > maxCachedHead {
		cache.remove(key, time.Now()) // it would be outdated
		return nil, nil
	}
	e := admit(request, status, response, time.Now())
	if e == nil {
		return nil, nil
	}
	if e.key = key; !e.expires.After(time.Now()) {
		cache.remove(key, time.Now()) // likewise
		return nil, nil
	}
	gate := c.Session.Gate
	return withBody(c, 5, func(ctx context.Context, body io.Reader) (any, error) {
		charged := &ram.Buffering{Ctx: ctx, From: body, Most: maxCached}
		defer charged.Release()
		switch data, err := io.ReadAll(io.LimitReader(charged, maxCached+1)); {
		case err != nil:
			return nil, err
		case len(data) > maxCached:
			cache.remove(key, time.Now())
		default:
			if err := gate.Pass(ctx); err != nil { // other guests read the cache
				return nil, err
			}
			e.body = bytes.Clone(data) // without spare room
			cache.put(e)
		}
		return nil, nil
	})
}

func cacheDelete(c *native.Call) (any, error) {
	key, err := cacheKeyOf(c)
	return err == nil && cache.remove(key, time.Now()), err
}
