package preview2

import (
	"bytes"
	"strconv"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
)

// The capabilities that standard interfaces use, as they have no names for them. A new cluster has
// providers with these ids.
const (
	KeyValueCapability  = "kv"
	MessagingCapability = "messaging"
)

// bucket is a bucket of the key-value provider.
type bucket struct {
	name string // empty for the instance's own
	// The first version of the interface continues lists after a number, so the bucket remembers which
	// key the latest one belongs to.
	page  uint64
	after string
}

// compareAndSwap is a value that may be replaced if it has not changed.
type compareAndSwap struct {
	bucket   *bucket
	key      string
	revision uint64 // 0 if the key doesn't exist
}

// The cases of wasi:keyvalue's error.
const (
	noSuchStore = iota
	accessDenied
	otherError
)

// setStoreError writes an error of the store.
func setStoreError(to abi.Slot, err error) {
	switch e := capability.FromError(err); e.Status {
	case capability.UnknownGrant:
		to.SetCase(noSuchStore)
	case capability.PermissionDenied:
		to.SetCase(accessDenied)
	default:
		to.SetCase(otherError).SetText(e.Message)
	}
}

// stored returns the result of an operation on the store. set writes its value, and may be nil.
func (c call) stored(err error, set func(abi.Slot)) {
	if err != nil {
		setStoreError(c.Result().SetCase(failed), err)
		return
	}
	if to := c.Result().SetCase(ok); set != nil {
		set(to)
	}
}

func (c call) bucket() *bucket { return c.Arg(0).Object().(*bucket) }

func (c call) key(arg int) string { return c.Arg(arg).Text(maxText) }

// get returns the value of a key, or nil if it doesn't exist.
func (c call) get(b *bucket, key string) (e *capability.Entry, err error) {
	err = c.ask(func(s *capability.Session) error {
		found, err := s.Get(c.ctx, KeyValueCapability, b.name, key)
		e = &found
		return err
	})
	if err != nil {
		e = nil
		if capability.FromError(err).Status == capability.NotFound {
			err = nil
		}
	}
	return e, err
}

func (c call) set(b *bucket, key string, value []byte, o capability.SetOptions) error {
	if len(value) <= capability.MaxValue { // otherwise the session only looks at the length
		value = bytes.Clone(value)
	}
	return c.ask(func(s *capability.Session) error {
		_, err := s.Set(c.ctx, KeyValueCapability, b.name, key, value, o)
		return err
	})
}

func (c call) delete(b *bucket, key string) error {
	return c.ask(func(s *capability.Session) error {
		_, err := s.Delete(c.ctx, KeyValueCapability, b.name, key, nil)
		return err
	})
}

func setValue(to abi.Slot, e *capability.Entry) {
	if e == nil {
		to.SetCase(none)
		return
	}
	to.SetCase(some).SetBytes(e.Value)
}

const keyValue = "wasi:keyvalue/"

var keyValueFunctions = map[string]func(call){
	keyValue + "store#open": func(c call) {
		name := c.key(0)
		if name == "default" {
			name = ""
		}
		c.stored(c.ask(func(*capability.Session) error { return nil }), func(to abi.Slot) { to.SetObject(&bucket{name: name}) })
	},
	keyValue + "store#[method]bucket.get": func(c call) {
		e, err := c.get(c.bucket(), c.key(1))
		c.stored(err, func(to abi.Slot) { setValue(to, e) })
	},
	keyValue + "store#[method]bucket.set": func(c call) {
		c.stored(c.set(c.bucket(), c.key(1), c.Arg(2).Bytes(), capability.SetOptions{}), nil)
	},
	keyValue + "store#[method]bucket.delete": func(c call) { c.stored(c.delete(c.bucket(), c.key(1)), nil) },
	keyValue + "store#[method]bucket.exists": func(c call) {
		b, key := c.bucket(), c.key(1)
		var exists bool
		err := c.ask(func(s *capability.Session) (err error) {
			_, exists, err = s.Exists(c.ctx, KeyValueCapability, b.name, key)
			return err
		})
		c.stored(err, func(to abi.Slot) { to.SetBool(exists) })
	},
	keyValue + "store#[method]bucket.list-keys": listKeys,
	keyValue + "atomics#increment": func(c call) {
		b, key, by := c.bucket(), c.key(1), int64(c.Arg(2).Uint())
		var sum int64
		err := c.ask(func(s *capability.Session) (err error) {
			sum, err = s.Increment(c.ctx, KeyValueCapability, b.name, key, by)
			return err
		})
		c.stored(err, func(to abi.Slot) { to.SetUint(uint64(sum)) })
	},
	keyValue + "atomics#[static]cas.new": func(c call) {
		swap := &compareAndSwap{bucket: c.bucket(), key: c.key(1)}
		_, err := c.current(swap)
		c.stored(err, func(to abi.Slot) { to.SetObject(swap) })
	},
	keyValue + "atomics#[method]cas.current": func(c call) {
		e, err := c.current(c.Arg(0).Object().(*compareAndSwap))
		c.stored(err, func(to abi.Slot) { setValue(to, e) })
	},
	keyValue + "atomics#swap": func(c call) {
		swap := c.Arg(0).Object().(*compareAndSwap)
		err := c.set(swap.bucket, swap.key, c.Arg(1).Bytes(), capability.SetOptions{IfRevision: &swap.revision})
		switch {
		case err == nil:
			c.Result().SetCase(ok)
		case capability.FromError(err).Status == capability.Conflict:
			if _, err = c.current(swap); err == nil {
				c.Result().SetCase(failed).SetCase(1).SetObject(swap)
				return
			}
			fallthrough
		default:
			setStoreError(c.Result().SetCase(failed).SetCase(0), err)
		}
	},
	keyValue + "batch#get-many": func(c call) {
		// Each value moves to the guest before the host reads the next one.
		b, keys := c.bucket(), c.Arg(1).Items()
		out := c.Result().SetCase(ok).SetLen(keys.Len())
		for i := range keys.Len() {
			key := keys.At(i).Text(maxText)
			e, err := c.get(b, key)
			switch {
			case err != nil:
				setStoreError(c.Result().SetCase(failed), err)
				return
			case e == nil:
				out.At(i).SetCase(none)
				continue
			}
			pair := out.At(i).SetCase(some)
			pair.Field(0).SetText(key)
			pair.Field(1).SetBytes(e.Value)
		}
	},
	keyValue + "batch#set-many": func(c call) {
		b, pairs := c.bucket(), c.Arg(1).Items()
		var err error
		for i := 0; i < pairs.Len() && err == nil; i++ {
			pair := pairs.At(i)
			err = c.set(b, pair.Field(0).Text(maxText), pair.Field(1).Bytes(), capability.SetOptions{})
		}
		c.stored(err, nil)
	},
	keyValue + "batch#delete-many": func(c call) {
		b, keys := c.bucket(), c.Arg(1).Items()
		var err error
		for i := 0; i < keys.Len() && err == nil; i++ {
			err = c.delete(b, keys.At(i).Text(maxText))
		}
		c.stored(err, nil)
	},
}

// current returns the current value, and remembers its revision.
func (c call) current(swap *compareAndSwap) (*capability.Entry, error) {
	e, err := c.get(swap.bucket, swap.key)
	if swap.revision = 0; e != nil {
		swap.revision = e.Revision
	}
	return e, err
}

func listKeys(c call) {
	b := c.bucket()
	which, cursor := c.Arg(1).Case()
	byNumber := c.Arg(1).Type().Fields[some].Type.Kind == abi.U64
	after := ""
	switch {
	case which == none:
	case !byNumber:
		after = cursor.Text(maxText)
	case cursor.Uint() == b.page:
		after = b.after
	default:
		setStoreError(c.Result().SetCase(failed), capability.Errorf(capability.InvalidRequest,
			"cursor %s is not the latest one of this bucket", strconv.FormatUint(cursor.Uint(), 10)))
		return
	}
	var keys []string
	var more bool
	err := c.ask(func(s *capability.Session) (err error) {
		keys, more, err = s.List(c.ctx, KeyValueCapability, b.name, "", after, 0)
		return err
	})
	c.stored(err, func(to abi.Slot) {
		out := to.Field(0).SetLen(len(keys))
		for i, key := range keys {
			out.At(i).SetText(key)
		}
		if !more {
			to.Field(1).SetCase(none)
			return
		}
		b.page++
		b.after = keys[len(keys)-1]
		if next := to.Field(1).SetCase(some); byNumber {
			next.SetUint(b.page)
		} else {
			next.SetText(b.after)
		}
	})
}
