package preview2

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

var fileStreamFunctions = world.Functions{
	"wasi:filesystem/types#filesystem-error-code": func(c world.Call) {
		err := c.Arg(0).Object().(*streamError).err
		if _, isFile := errors.AsType[files.Error](err); !isFile {
			c.Result().SetCase(abi.None)
			return
		}
		world.SetFileError(c.Result().SetCase(abi.Some), err)
	},
	"wasi:filesystem/types#[method]descriptor.read-via-stream": func(c world.Call) {
		from := descriptorOf(c).Input(c.Guest, c.Arg(1).Uint())
		c.Return(from.Err, world.SetFileError, func(to abi.Slot) { to.SetObject(from) })
	},
	"wasi:filesystem/types#[method]descriptor.write-via-stream": func(c world.Call) {
		returnOutput(c, descriptorOf(c).Output(c.Arg(1).Uint()))
	},
	"wasi:filesystem/types#[method]descriptor.append-via-stream": func(c world.Call) {
		returnOutput(c, descriptorOf(c).Append())
	},
	"wasi:filesystem/types#[method]descriptor.read":  readFile,
	"wasi:filesystem/types#[method]descriptor.write": writeFile,
	"wasi:filesystem/types#[method]descriptor.read-directory": func(c world.Call) {
		entries, err := descriptorOf(c).Entries()
		c.Return(err, world.SetFileError, func(to abi.Slot) { to.SetObject(entries) })
	},
	"wasi:filesystem/types#[method]directory-entry-stream.read-directory-entry": nextEntry,
}

func descriptorOf(c world.Call) *world.Descriptor { return c.Arg(0).Object().(*world.Descriptor) }

func returnOutput(c world.Call, o *world.Output) {
	c.Return(o.Err, world.SetFileError, func(to abi.Slot) { to.SetObject(o) })
}

func readFile(c world.Call) {
	d, b, at := descriptorOf(c), c.Buffer(c.Arg(1).Uint()), c.Arg(2).Uint()
	n, err := d.ReadAt(b, at)
	c.Return(err, world.SetFileError, func(to abi.Slot) {
		to.Field(0).SetBytes(b[:n])
		to.Field(1).SetBool(n < len(b))
	})
}

func writeFile(c world.Call) {
	d, b, at := descriptorOf(c), c.Arg(1).Bytes(), c.Arg(2).Uint()
	n, err := d.WriteAt(b, at)
	if n > 0 { // the guest learns the reason from its next call
		err = nil
	}
	c.Return(err, world.SetFileError, func(to abi.Slot) { to.SetUint(uint64(n)) })
}

func nextEntry(c world.Call) {
	next, err := c.Arg(0).Object().(*world.Entries).Next()
	c.Return(err, world.SetFileError, func(to abi.Slot) {
		if next == nil {
			to.SetCase(abi.None)
			return
		}
		world.SetEntry(to.SetCase(abi.Some), next)
	})
}
