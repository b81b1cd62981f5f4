package preview2

import (
	"context"
	"io"
	"math"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
	blobs "github.com/wasmatrix/wasmatrix/store/blob/stream"
)

// The streams of blobs are always ready, like those of files. A guest waits in the call that reads
// or writes.

const blobTypes = "wasi:blobstore/types#"

// maxUnnamed limits the bytes that a guest has written to values that have no key yet.
const maxUnnamed = 8 << 20

var blobValueFunctions = world.Functions{
	blobTypes + "[method]incoming-value.size": func(c world.Call) {
		c.Result().SetUint(uint64(c.Arg(0).Object().(*incomingValue).size))
	},
	blobTypes + "[static]incoming-value.incoming-value-consume-sync": func(c world.Call) {
		v := c.Arg(0).Object().(*incomingValue)
		defer v.Drop(c.Context)
		var err error
		if v.size > math.MaxInt32 {
			err = capability.Errorf(capability.Exhausted, "the value has %d bytes; use incoming-value-consume-async", v.size)
		} else {
			_, err = io.ReadFull(v, c.Result().SetCase(abi.OK).Room(int(v.size)))
		}
		if err != nil {
			blobResult(c, err, nil)
		}
	},
	blobTypes + "[static]incoming-value.incoming-value-consume-async": func(c world.Call) {
		v := c.Arg(0).Object().(*incomingValue)
		c.Result().SetCase(abi.OK).SetObject(world.InputFrom(v))
	},

	blobTypes + "[static]outgoing-value.new-outgoing-value": func(c world.Call) {
		c.Result().SetObject(&outgoingValue{transfer: newTransfer(c)})
	},
	blobTypes + "[method]outgoing-value.outgoing-value-write-body": func(c world.Call) {
		v := c.Arg(0).Object().(*outgoingValue)
		if v.body != nil {
			c.Result().SetCase(abi.Failed)
			return
		}
		v.body = v
		c.Result().SetCase(abi.OK).SetObject(world.OutputTo(&v.body))
	},
	blobTypes + "[static]outgoing-value.finish": func(c world.Call) {
		v := c.Arg(0).Object().(*outgoingValue)
		defer v.Drop(c.Context)
		err := v.err
		switch {
		case err != nil:
		case v.id == 0:
			err = capability.Errorf(capability.InvalidRequest, "the value has no name: call write-data of a container before finish")
		default:
			err = v.wait(func() error {
				_, err := c.Blobs.Commit(v.id)
				return err
			})
		}
		blobResult(c, err, nil)
	},
}

// transfer is a reader or a writer in the guest's table.
type transfer struct {
	guest   *world.Guest
	session *capability.Session // changes with the request
	ctx     context.Context     //nolint:containedctx // of the request; streams have no other
	id      int32               // 0 until it is open
}

func newTransfer(c world.Call) transfer {
	return transfer{guest: c.Guest, session: c.Session, ctx: c.Context}
}

// wait lets other guests compute during a call of the table.
func (t *transfer) wait(call func() error) (err error) {
	if t.guest.Granted.Session != t.session {
		return capability.Errorf(capability.InvalidRequest, "the value belongs to an earlier request")
	}
	t.guest.Block(t.ctx, func() { err = call() })
	return err
}

// incomingValue is a range of a blob.
type incomingValue struct {
	transfer

	size int64
}

func getData(c world.Call) {
	n, first, last := objectOf(c), min(c.Arg(2).Uint(), capability.MaxBlob), min(c.Arg(3).Uint(), capability.MaxBlob)
	v := &incomingValue{transfer: newTransfer(c)}
	err := c.Ask(func(s *capability.Session) (err error) {
		if last < first {
			return capability.Errorf(capability.InvalidRequest, "the range ends at byte %d, before its start at %d", last, first)
		}
		bytes := blobs.Range{Offset: int64(first), Length: int64(last - first + 1)}
		var info capability.BlobInfo
		v.id, info, err = c.Blobs.Get(c.Context, s, n, bytes, "")
		v.size = max(0, min(bytes.Length, info.Size-bytes.Offset))
		return err
	})
	blobResult(c, err, func(to abi.Slot) { to.SetObject(v) })
}

// Read implements [io.Reader].
func (v *incomingValue) Read(p []byte) (n int, err error) {
	err = v.wait(func() (err error) {
		n, err = v.guest.Blobs.Read(v.id, p)
		return err
	})
	if n == 0 && err == nil && len(p) > 0 {
		err = io.EOF
	}
	return n, err
}

// Drop closes the reader.
func (v *incomingValue) Drop(context.Context) { v.guest.Blobs.Close(v.id) }

// outgoingValue is a blob that the guest writes. It may do so before or after it names the blob.
type outgoingValue struct {
	transfer

	body    io.Writer // the value itself, once the guest has the stream
	unnamed []byte    // what the guest has written before write-data
	err     error     // why the value is incomplete
}

// unnamedBytes counts what all values of a guest hold.
type unnamedBytes int

func writeData(c world.Call) {
	n, v := objectOf(c), c.Arg(2).Object().(*outgoingValue)
	if v.id != 0 {
		blobResult(c, capability.Errorf(capability.InvalidRequest, "the value has a name already: make a new one"), nil)
		return
	}
	if v.err == nil {
		v.err = c.Ask(func(s *capability.Session) (err error) {
			v.transfer = newTransfer(c)
			if v.id, err = c.Blobs.Put(c.Context, s, n, capability.PutOptions{}); err != nil {
				return err
			}
			return c.Blobs.Write(v.id, v.unnamed)
		})
	}
	v.release()
	blobResult(c, v.err, nil)
}

// Write implements [io.Writer].
func (v *outgoingValue) Write(p []byte) (int, error) {
	switch held := world.State[unnamedBytes](v.guest); {
	case v.err != nil:
	case v.id != 0:
		v.err = v.wait(func() error { return v.guest.Blobs.Write(v.id, p) })
	case int(*held)+len(p) > maxUnnamed:
		v.err = capability.Errorf(capability.Exhausted,
			"values without a name can have %d MiB: call write-data before you write the body", maxUnnamed>>20)
	default:
		v.unnamed = append(v.unnamed, p...)
		*held += unnamedBytes(len(p))
	}
	if v.err != nil {
		return 0, v.err
	}
	return len(p), nil
}

func (v *outgoingValue) release() {
	*world.State[unnamedBytes](v.guest) -= unnamedBytes(len(v.unnamed))
	v.unnamed = nil
}

// Drop gives the blob up, unless it is finished.
func (v *outgoingValue) Drop(context.Context) {
	v.release()
	v.guest.Blobs.Close(v.id)
	v.err = world.ErrClosed // for a stream that remains
}
