package bindings

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	jshttp "github.com/wasmatrix/wasmatrix/runtime/js/http"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// r2Refusal is an error with the code and the text that R2 has for it.
type r2Refusal struct {
	code int
	text string
}

func (r *r2Refusal) Error() string { return r.text }

var (
	errR2Name     = &r2Refusal{10020, "The specified object name is not valid."}
	errR2Metadata = &r2Refusal{10012, "Your metadata headers exceed the maximum allowed metadata size."}
	errR2Range    = &r2Refusal{10039, "The requested range is not satisfiable"}
	errR2Limit    = &r2Refusal{10022, "MaxKeys params must be positive integer <= 1000."}
	errR2Cursor   = &r2Refusal{10023, "Continuation token is not valid."}
)

// r2Error returns the error of a method for the script, or nil.
func r2Error(method string, err error) error {
	const internal, denied = 10001, 10003
	switch refusal, refused := errors.AsType[*r2Refusal](err); {
	case err == nil:
		return nil
	case refused:
		return native.Errorf("Error", "%s: %s (%d)", method, refusal.text, refusal.code)
	case is(err, capability.PermissionDenied):
		return native.Errorf("Error", "%s: %v (%d)", method, err, denied)
	}
	return native.Errorf("Error", "%s: %v (%d)", method, err, internal)
}

// r2Result returns the outcome of a method for the script. nil becomes null.
func r2Result[T any](method string, value *T, err error) (any, error) {
	if err != nil {
		return nil, r2Error(method, err)
	}
	return native.AsJSON(value)
}

// bucket stores the objects of R2 as blobs.
type bucket struct {
	provider

	blobs capability.Blobs
	name  string
	left  *leftovers
}

// bucketOf returns the bucket in the first argument, or an error unless keys are valid.
func bucketOf(c *native.Call, method string, keys ...string) (b bucket, err error) {
	for _, key := range keys {
		if c.Yield(); capability.ValidateKey(key) != nil || strings.HasPrefix(key, reserved) {
			return b, r2Error(method, errR2Name)
		}
	}
	b.name, b.left = c.Text(0), leftoversOf(c.Run)
	if b.provider, err = providerOf(c, capability.TypeBlob); err == nil {
		b.blobs = b.session.Blobs(b.id)
	}
	return b, err
}

func (b bucket) blob(key string) stream.Name {
	return stream.Name{CapabilityID: b.id, Bucket: b.name, Key: key}
}

// head returns nil if there is no such object.
func (b bucket) head(ctx context.Context, key string) (*object, error) {
	info, err := b.blobs.Head(ctx, b.name, key)
	if is(err, capability.NotFound) {
		return nil, nil //nolint:nilnil // see above
	} else if err != nil {
		return nil, err
	}
	return objectOf(info), nil
}

func r2Head(c *native.Call) (any, error) {
	key := c.Text(1)
	b, err := bucketOf(c, "head", key)
	if err != nil {
		return nil, err
	}
	return c.Overlap(native.Request{Store: native.Blobs, Key: key, Do: func(ctx context.Context, _ int) (any, error) {
		o, err := b.head(ctx, key)
		if o != nil {
			o.Range = &span{Length: o.Size}
		}
		return r2Result("head", o, err)
	}})
}

type getOptions struct {
	OnlyIf *condition `json:"onlyIf"`
	Range  *byteRange `json:"range"`
	// Header says that the range comes from a client. It is ignored if it is not satisfiable.
	Header bool `json:"header"`
}

// smallObject is the size up to which get reads the content at once, in bytes.
const smallObject = 64 << 10

// r2Get returns undefined, or an object with its bytes or the number of its body. It has neither if
// it doesn't meet the condition.
func r2Get(c *native.Call) (any, error) {
	var options getOptions
	key := c.Text(1)
	c.Decode(2, &options)
	b, err := bucketOf(c, "get", key)
	if err != nil {
		return nil, err
	}
	g := &getting{bucket: b, limits: downloadsOf(c.Run)}
	return c.Overlap(native.Request{
		Store: native.Blobs, Key: key, Finish: g.finish,
		Do: func(ctx context.Context, _ int) (any, error) { return nil, r2Error("get", g.open(ctx, key, options)) },
	})
}

// getting is a call of get.
type getting struct {
	bucket bucket
	limits *downloads

	found   *object // nil if there is none
	content any     // see contentOf
}

func (g *getting) open(ctx context.Context, key string, options getOptions) error {
	r, err := stream.Open(ctx, g.bucket.session, g.bucket.blob(key))
	if is(err, capability.NotFound) {
		return nil
	} else if err != nil {
		return err
	}
	g.found = objectOf(r.BlobInfo)
	g.found.Range = &span{Length: g.found.Size}
	body := newDownload(ctx, g.limits, g.bucket, r)
	g.content, err = contentOf(g.found, body, options)
	if _, streams := g.content.(*download); !streams {
		body.release()
	}
	return err
}

func (g *getting) finish(c *native.Call) (_ any, err error) {
	if g.found == nil {
		return nil, nil
	}
	if body, streams := g.content.(*download); streams {
		body.park()
		if g.content, err = jshttp.AddBody(c.Run, body, 0); err != nil {
			return nil, r2Error("get", err)
		}
	}
	description, err := native.AsJSON(g.found)
	return []any{description, g.content}, err
}

// contentOf applies the options of get, and notes the range in the object. It returns nil, the
// bytes, or the body if that is large.
func contentOf(o *object, body *download, options getOptions) (any, error) {
	if !options.OnlyIf.holds(o) {
		return nil, nil
	}
	if r := options.Range; r != nil {
		switch part, ok := r.within(o.Size); {
		case ok:
			o.Range = &part
		case !options.Header:
			return nil, errR2Range
		}
	}
	if body.rest = *o.Range; o.Range.Length > smallObject {
		return body, nil
	}
	return body.readAll()
}

type putOptions struct {
	attributes

	OnlyIf *condition `json:"onlyIf"`
	Size   *int64     `json:"size"`

	md5 string // of a whole body; that of a stream would be known too late for the metadata
}

// r2Put takes a bucket, a key, a body and options. It returns null if the condition is not met.
func r2Put(c *native.Call) (any, error) {
	var options putOptions
	key := c.Text(1)
	c.Decode(3, &options)
	b, err := bucketOf(c, "put", key)
	if err != nil {
		return nil, err
	}
	if data, ok := wholeBody(c, 2); ok {
		sum := algorithms["md5"].hash()
		for piece := range slices.Chunk(data, 64<<10) {
			c.Yield()
			sum.Write(piece)
		}
		c.Args[2], options.md5 = data, hex.EncodeToString(sum.Sum(nil)) // so that a text is copied once
	}
	return putBody(c, native.Blobs, key, func(ctx context.Context, body io.Reader) (any, error) {
		o, err := b.put(ctx, key, body, options)
		if err == nil && sometimes() {
			b.left.note(b.sweep(ctx))
		}
		return r2Result("put", o, err)
	})
}

func (b bucket) put(ctx context.Context, key string, body io.Reader, options putOptions) (*object, error) {
	whole, isWhole := body.(*bytes.Reader)
	sums := map[string]string{}
	for name, a := range algorithms {
		if want, given := options.Checksums[name]; given {
			sums[name], body = want, &checked{from: body, hash: a.hash(), title: a.title, want: want}
		} else if name == "md5" && isWhole {
			sums[name] = options.md5
		}
	}
	options.Checksums = sums
	o, err := options.putOptions()
	if err != nil {
		return nil, err
	}
	if o.Size = options.Size; isWhole {
		o.Size = new(whole.Size())
	}
	if options.OnlyIf != nil {
		old, err := b.head(ctx, key)
		if err != nil || !options.OnlyIf.holds(old) {
			return nil, err
		}
		if o.If.NoneMatch = capability.AnyETag; old != nil { // what was checked must still be there
			o.If = capability.BlobCondition{Match: old.ETag}
		}
	}
	info, err := b.store(ctx, key, body, o)
	if is(err, capability.Conflict) && options.OnlyIf != nil {
		return nil, nil //nolint:nilnil // the condition is not met
	}
	return objectOf(info), err
}

// store writes a blob for as long as the session may. If the body fails, that is the error.
func (b bucket) store(ctx context.Context, key string, body io.Reader, o capability.PutOptions) (capability.BlobInfo, error) {
	var failure error
	info, err := b.blobs.Put(ctx, b.name, key, readerFunc(func(p []byte) (n int, err error) {
		if err = b.blob(key).Check(ctx, b.session, capability.WriteKey); err == nil {
			n, err = body.Read(p)
		}
		if err != nil && err != io.EOF { //nolint:errorlint // a wrapped one is a broken connection
			failure = err
		}
		return n, err
	}), o)
	if failure != nil {
		return info, failure
	}
	return info, err
}

type readerFunc func(p []byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func r2Delete(c *native.Call) (any, error) {
	keys := c.Texts(1)
	b, err := bucketOf(c, "delete", keys...)
	if err != nil {
		return nil, err
	}
	q := native.Request{Store: native.Blobs, Writes: true, Size: native.SizeOf(keys)}
	if len(keys) == 1 {
		q.Key = keys[0]
	}
	q.Do = func(ctx context.Context, _ int) (any, error) { return nil, r2Error("delete", b.remove(ctx, keys)) }
	return c.Overlap(q)
}

func (b bucket) remove(ctx context.Context, keys []string) error {
	return inParallel(ctx, len(keys), func(ctx context.Context, n int) error {
		_, err := b.blobs.Delete(ctx, b.name, keys[n], "")
		return err
	})
}

type listOptions struct {
	Prefix     string `json:"prefix"`
	Delimiter  string `json:"delimiter"`
	Cursor     string `json:"cursor"`
	StartAfter string `json:"startAfter"`
	Limit      int    `json:"limit"`
	HTTP       bool   `json:"httpMetadata"`
	Custom     bool   `json:"customMetadata"`
}

type r2Page struct {
	Objects   []*object `json:"objects"`
	Truncated bool      `json:"truncated"`
	Cursor    string    `json:"cursor,omitzero"`
	Prefixes  []string  `json:"delimitedPrefixes"`
}

// maxDescribed is the most objects in a page with metadata, as each needs a call of its own.
const maxDescribed = 100

func r2List(c *native.Call) (any, error) {
	var options listOptions
	c.Decode(1, &options)
	b, err := bucketOf(c, "list")
	if err != nil {
		return nil, err
	}
	return c.Overlap(native.Request{Store: native.Blobs, Do: func(ctx context.Context, _ int) (any, error) {
		page, err := b.list(ctx, options)
		if err == nil {
			err = b.describe(ctx, page.Objects, options)
		}
		return r2Result("list", page, err)
	}})
}

// list returns a page without metadata. Its cursor is "k" and its last key, or "p" and its last
// prefix.
func (b bucket) list(ctx context.Context, o listOptions) (*r2Page, error) {
	cursor, err := base64.StdEncoding.DecodeString(o.Cursor)
	switch {
	case err != nil:
		return nil, errR2Cursor
	case o.Limit < 1 || o.Limit > capability.MaxList:
		return nil, errR2Limit
	case o.HTTP || o.Custom:
		o.Limit = min(o.Limit, maxDescribed)
	}
	page, last := &r2Page{Objects: []*object{}, Prefixes: []string{}}, string(cursor)
	for after := o.StartAfter; ; {
		if last != "" {
			after = max(after, last[1:])
		}
		if beyond := strings.TrimPrefix(last, "p") + "\U0010FFFF"; strings.HasPrefix(last, "p") && len(beyond) <= capability.MaxKey {
			after = max(after, beyond)
		}
		blobs, more, err := b.blobs.List(ctx, b.name, o.Prefix, after, o.Limit+1)
		if err != nil {
			return nil, err
		}
		for _, blob := range blobs {
			entry := "k" + blob.Key
			if name, _, found := strings.Cut(strings.TrimPrefix(blob.Key, o.Prefix), o.Delimiter); found && o.Delimiter != "" {
				entry = "p" + o.Prefix + name + o.Delimiter
			}
			switch after = blob.Key; {
			case entry == last, strings.HasPrefix(blob.Key, reserved):
				continue
			case len(page.Objects)+len(page.Prefixes) == o.Limit:
				page.Truncated, page.Cursor = true, base64.StdEncoding.EncodeToString([]byte(last))
				return page, nil
			case entry[0] == 'p':
				page.Prefixes = append(page.Prefixes, entry[1:])
			default:
				page.Objects = append(page.Objects, objectOf(blob))
			}
			last = entry
		}
		if !more || len(blobs) == 0 {
			return page, nil
		}
	}
}

// describe gives listed objects the metadata that the options include, and no other.
func (b bucket) describe(ctx context.Context, objects []*object, o listOptions) error {
	return inParallel(ctx, len(objects), func(ctx context.Context, n int) error {
		if o.HTTP || o.Custom {
			whole, err := b.head(ctx, objects[n].Key)
			if err != nil {
				return err
			} else if whole != nil {
				objects[n] = whole
			}
		}
		if !o.HTTP {
			objects[n].HTTP = httpMetadata{}
		}
		if !o.Custom {
			objects[n].Custom = nil
		}
		return nil
	})
}
