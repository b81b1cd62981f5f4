package preview2

import (
	"bytes"
	"strconv"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// The capabilities that standard interfaces use, as they have no names for them. A new cluster has
// providers with these ids.
const (
	keyValueCapability  = world.KeyValueCapability
	messagingCapability = "messaging"
)

// bucketOf is a bucket of the key-value provider.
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
func stored(c world.Call, err error, set func(abi.Slot)) { c.Return(err, setStoreError, set) }

func bucketOf(c world.Call) *bucket { return c.Arg(0).Object().(*bucket) }

func keyOf(c world.Call, arg int) string { return c.Arg(arg).Text(world.MaxText) }

// getKey returns the value of a key, or nil if it doesn't exist.
func getKey(c world.Call, b *bucket, key string) (e *capability.Entry, err error) {
	err = c.Ask(func(s *capability.Session) error {
		found, err := s.Get(c.Context, keyValueCapability, b.name, key)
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

func setKey(c world.Call, b *bucket, key string, value []byte, o capability.SetOptions) error {
	if len(value) <= capability.MaxValue { // otherwise the session only looks at the length
		value = bytes.Clone(value)
	}
	return c.Ask(func(s *capability.Session) error {
		_, err := s.Set(c.Context, keyValueCapability, b.name, key, value, o)
		return err
	})
}

func deleteKey(c world.Call, b *bucket, key string) error {
	return c.Ask(func(s *capability.Session) error {
		_, err := s.Delete(c.Context, keyValueCapability, b.name, key, nil)
		return err
	})
}

func setValue(to abi.Slot, e *capability.Entry) {
	if e == nil {
		to.SetCase(abi.None)
		return
	}
	to.SetCase(abi.Some).SetBytes(e.Value)
}

const keyValue = "wasi:keyvalue/"

var keyValueFunctions = world.Functions{
	keyValue + "store#open": func(c world.Call) {
		name := c.Bucket(keyOf(c, 0))
		err := c.Ask(func(s *capability.Session) error {
			if c.App == nil { // such guests expect the error of the first operation
				return nil
			}
			return s.CheckBucket(c.Context, keyValueCapability, name)
		})
		stored(c, err, func(to abi.Slot) { to.SetObject(&bucket{name: name}) })
	},
	keyValue + "store#[method]bucket.get": func(c world.Call) {
		e, err := getKey(c, bucketOf(c), keyOf(c, 1))
		stored(c, err, func(to abi.Slot) { setValue(to, e) })
	},
	keyValue + "store#[method]bucket.set": func(c world.Call) {
		stored(c, setKey(c, bucketOf(c), keyOf(c, 1), c.Arg(2).Bytes(), capability.SetOptions{}), nil)
	},
	keyValue + "store#[method]bucket.delete": func(c world.Call) { stored(c, deleteKey(c, bucketOf(c), keyOf(c, 1)), nil) },
	keyValue + "store#[method]bucket.exists": func(c world.Call) {
		b, key := bucketOf(c), keyOf(c, 1)
		var exists bool
		err := c.Ask(func(s *capability.Session) (err error) {
			_, exists, err = s.Exists(c.Context, keyValueCapability, b.name, key)
			return err
		})
		stored(c, err, func(to abi.Slot) { to.SetBool(exists) })
	},
	keyValue + "store#[method]bucket.list-keys": listKeys,
	keyValue + "atomics#increment": func(c world.Call) {
		b, key, by := bucketOf(c), keyOf(c, 1), int64(c.Arg(2).Uint())
		var sum int64
		err := c.Ask(func(s *capability.Session) (err error) {
			sum, err = s.Increment(c.Context, keyValueCapability, b.name, key, by)
			return err
		})
		stored(c, err, func(to abi.Slot) { to.SetUint(uint64(sum)) })
	},
	keyValue + "atomics#[static]cas.new": func(c world.Call) {
		swap := &compareAndSwap{bucket: bucketOf(c), key: keyOf(c, 1)}
		_, err := current(c, swap)
		stored(c, err, func(to abi.Slot) { to.SetObject(swap) })
	},
	keyValue + "atomics#[method]cas.current": func(c world.Call) {
		e, err := current(c, c.Arg(0).Object().(*compareAndSwap))
		stored(c, err, func(to abi.Slot) { setValue(to, e) })
	},
	keyValue + "atomics#swap": func(c world.Call) {
		swap := c.Arg(0).Object().(*compareAndSwap)
		err := setKey(c, swap.bucket, swap.key, c.Arg(1).Bytes(), capability.SetOptions{IfRevision: &swap.revision})
		switch {
		case err == nil:
			c.Result().SetCase(abi.OK)
		case capability.FromError(err).Status == capability.Conflict:
			if _, err = current(c, swap); err == nil {
				c.Result().SetCase(abi.Failed).SetCase(1).SetObject(swap)
				return
			}
			fallthrough
		default:
			setStoreError(c.Result().SetCase(abi.Failed).SetCase(0), err)
		}
	},
	keyValue + "batch#get-many": getMany(func(to abi.Slot, key string, e *capability.Entry) {
		if e == nil {
			to.SetCase(abi.None)
			return
		}
		pair := to.SetCase(abi.Some)
		pair.Field(0).SetText(key)
		pair.Field(1).SetBytes(e.Value)
	}),
	keyValue + "batch#get-many-other-type": getMany(func(to abi.Slot, key string, e *capability.Entry) {
		to.Field(0).SetText(key)
		setValue(to.Field(1), e)
	}),
	keyValue + "batch#set-many": func(c world.Call) {
		b, pairs := bucketOf(c), c.Arg(1).Items()
		var err error
		for i := 0; i < pairs.Len() && err == nil; i++ {
			pair := pairs.At(i)
			err = setKey(c, b, pair.Field(0).Text(world.MaxText), pair.Field(1).Bytes(), capability.SetOptions{})
		}
		stored(c, err, nil)
	},
	keyValue + "batch#delete-many": func(c world.Call) {
		b, keys := bucketOf(c), c.Arg(1).Items()
		var err error
		for i := 0; i < keys.Len() && err == nil; i++ {
			err = deleteKey(c, b, keys.At(i).Text(world.MaxText))
		}
		stored(c, err, nil)
	},
}

// getMany returns a function that reads some keys. Each value moves to the guest before the host
// reads the next one. set gets nil for a key that doesn't exist.
func getMany(set func(to abi.Slot, key string, e *capability.Entry)) func(world.Call) {
	return func(c world.Call) {
		b, keys := bucketOf(c), c.Arg(1).Items()
		out := c.Result().SetCase(abi.OK).SetLen(keys.Len())
		for i := range keys.Len() {
			key := keys.At(i).Text(world.MaxText)
			e, err := getKey(c, b, key)
			if err != nil {
				setStoreError(c.Result().SetCase(abi.Failed), err)
				return
			}
			set(out.At(i), key, e)
		}
	}
}

// current returns the current value, and remembers its revision.
func current(c world.Call, swap *compareAndSwap) (*capability.Entry, error) {
	e, err := getKey(c, swap.bucket, swap.key)
	if swap.revision = 0; e != nil {
		swap.revision = e.Revision
	}
	return e, err
}

func listKeys(c world.Call) {
	b := bucketOf(c)
	which, cursor := c.Arg(1).Case()
	byNumber := c.Arg(1).Type().Fields[abi.Some].Type.Kind == abi.U64
	after := ""
	switch {
	case which == abi.None:
	case !byNumber:
		after = cursor.Text(world.MaxText)
	case cursor.Uint() == b.page:
		after = b.after
	default:
		setStoreError(c.Result().SetCase(abi.Failed), capability.Errorf(capability.InvalidRequest,
			"cursor %s is not the latest one of this bucket", strconv.FormatUint(cursor.Uint(), 10)))
		return
	}
	var keys []string
	var more bool
	err := c.Ask(func(s *capability.Session) (err error) {
		keys, more, err = s.List(c.Context, keyValueCapability, b.name, "", after, 0)
		return err
	})
	stored(c, err, func(to abi.Slot) {
		out := to.Field(0).SetLen(len(keys))
		for i, key := range keys {
			out.At(i).SetText(key)
		}
		if !more {
			to.Field(1).SetCase(abi.None)
			return
		}
		b.page++
		b.after = keys[len(keys)-1]
		if next := to.Field(1).SetCase(abi.Some); byNumber {
			next.SetUint(b.page)
		} else {
			next.SetText(b.after)
		}
	})
}
