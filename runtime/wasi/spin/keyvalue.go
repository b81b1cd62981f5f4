package spin

import (
	"bytes"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// store is an open key-value store.
type store struct{ bucket string }

// keyValueFunctions returns the functions of both versions. The whole guest waits for each call,
// also for an asynchronous one: calls are short, and none waits for another.
func keyValueFunctions() world.Functions {
	const version2, version3 = "fermyon:spin/key-value#", "spin:key-value/key-value#"
	all := world.Functions{version2 + "[method]store.get-keys": listKeys, version3 + "[method]store.get-keys": streamKeys}
	for _, prefix := range []string{version2, version3} {
		all[prefix+"[static]store.open"] = openStore
		all[prefix+"[method]store.get"] = getKey
		all[prefix+"[method]store.set"] = setKey
		all[prefix+"[method]store.delete"] = deleteKey
		all[prefix+"[method]store.exists"] = keyExists
	}
	return all
}

func setStoreError(to abi.Slot, err error) {
	if e := capability.FromError(err); e.Status == capability.UnknownGrant || e.Status == capability.PermissionDenied {
		setNamed(to, "access-denied")
	} else {
		setNamed(to, "other").SetText(e.Message)
	}
}

func openStore(c world.Call) {
	bucket := c.Bucket(c.Arg(0).Text(world.MaxText))
	err := c.Ask(func(s *capability.Session) error { return s.CheckBucket(c.Context, world.KeyValueCapability, bucket) })
	if err != nil && capability.FromError(err).Status == capability.InvalidRequest {
		setNamed(c.Result().SetCase(abi.Failed), "no-such-store")
		return
	}
	c.Return(err, setStoreError, func(to abi.Slot) { to.SetObject(&store{bucket}) })
}

func bucketOf(c world.Call) string { return c.Arg(0).Object().(*store).bucket }

// askKey calls the provider with the bucket and the key of a method.
func askKey(c world.Call, do func(s *capability.Session, bucket, key string) error) error {
	bucket, key := bucketOf(c), c.Arg(1).Text(world.MaxText)
	return c.Ask(func(s *capability.Session) error { return do(s, bucket, key) })
}

func getKey(c world.Call) {
	var e capability.Entry
	err := askKey(c, func(s *capability.Session, bucket, key string) (err error) {
		e, err = s.Get(c.Context, world.KeyValueCapability, bucket, key)
		return err
	})
	if err != nil && capability.FromError(err).Status == capability.NotFound {
		c.Result().SetCase(abi.OK).SetCase(abi.None)
		return
	}
	c.Return(err, setStoreError, func(to abi.Slot) { to.SetCase(abi.Some).SetBytes(e.Value) })
}

func setKey(c world.Call) {
	value := c.Arg(2).Bytes()
	if len(value) <= capability.MaxValue { // the session only looks at the length of a larger one
		value = bytes.Clone(value)
	}
	c.Return(askKey(c, func(s *capability.Session, bucket, key string) error {
		_, err := s.Set(c.Context, world.KeyValueCapability, bucket, key, value, capability.SetOptions{})
		return err
	}), setStoreError, nil)
}

func deleteKey(c world.Call) {
	c.Return(askKey(c, func(s *capability.Session, bucket, key string) error {
		_, err := s.Delete(c.Context, world.KeyValueCapability, bucket, key, nil)
		return err
	}), setStoreError, nil)
}

func keyExists(c world.Call) {
	var exists bool
	err := askKey(c, func(s *capability.Session, bucket, key string) (err error) {
		_, exists, err = s.Exists(c.Context, world.KeyValueCapability, bucket, key)
		return err
	})
	c.Return(err, setStoreError, func(to abi.Slot) { to.SetBool(exists) })
}

// allKeys returns the keys of a store.
func allKeys(c world.Call, memory *share) (keys []string, err error) {
	bucket := bucketOf(c)
	for after, more := "", true; more; {
		var page []string
		if err := c.Ask(func(s *capability.Session) (err error) {
			page, more, err = s.List(c.Context, world.KeyValueCapability, bucket, "", after, 0)
			return err
		}); err != nil {
			return nil, err
		}
		for _, key := range page {
			if err := memory.take(len(key)); err != nil {
				return nil, err
			}
			keys, after = append(keys, key), key
		}
	}
	return keys, nil
}

func listKeys(c world.Call) {
	memory := newShare(c.Guest)
	defer memory.release()
	keys, err := allKeys(c, memory)
	c.Return(err, setStoreError, func(to abi.Slot) { setTexts(to.SetLen(len(keys)), keys) })
}

func streamKeys(c world.Call) {
	memory := newShare(c.Guest)
	keys, err := allKeys(c, memory)
	data, end := c.Result().Field(0).SetChannel(), c.Result().Field(1).SetChannel()
	c.Go(func(*abi.Call) {
		defer memory.release()
		for len(keys) > 0 {
			room, open := data.Room()
			if !open {
				break
			}
			n := min(room.Len(), len(keys))
			setTexts(room, keys[:n])
			data.Wrote(n)
			keys = keys[n:]
		}
		data.Close()
		end.SendLater(c.Context, nil, func(to abi.Slot) { world.SetEnd(to, err, setStoreError) })
	})
}

func setTexts(to abi.Slots, texts []string) {
	for i, text := range texts {
		to.At(i).SetText(text)
	}
}
