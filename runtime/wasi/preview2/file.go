package preview2

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

var fileStreamFunctions = Functions{
	"wasi:filesystem/types#filesystem-error-code": func(c Call) {
		err := c.Arg(0).Object().(*streamError).err
		if _, isFile := errors.AsType[files.Error](err); !isFile {
			c.Result().SetCase(abi.None)
			return
		}
		SetFileError(c.Result().SetCase(abi.Some), err)
	},
	"wasi:filesystem/types#[method]descriptor.read-via-stream": func(c Call) {
		from := descriptorOf(c).Input(c.Arg(1).Uint())
		c.Return(from.Err, SetFileError, func(to abi.Slot) { to.SetObject(from) })
	},
	"wasi:filesystem/types#[method]descriptor.write-via-stream": func(c Call) {
		returnOutput(c, descriptorOf(c).Output(c.Arg(1).Uint()))
	},
	"wasi:filesystem/types#[method]descriptor.append-via-stream": func(c Call) {
		returnOutput(c, descriptorOf(c).Append())
	},
	"wasi:filesystem/types#[method]descriptor.read":  readFile,
	"wasi:filesystem/types#[method]descriptor.write": writeFile,
	"wasi:filesystem/types#[method]descriptor.read-directory": func(c Call) {
		entries, err := descriptorOf(c).Entries()
		c.Return(err, SetFileError, func(to abi.Slot) { to.SetObject(entries) })
	},
	"wasi:filesystem/types#[method]directory-entry-stream.read-directory-entry": nextEntry,
}

func descriptorOf(c Call) *Descriptor { return c.Arg(0).Object().(*Descriptor) }

func returnOutput(c Call, o *Output) {
	c.Return(o.Err, SetFileError, func(to abi.Slot) { to.SetObject(o) })
}

func readFile(c Call) {
	d, b, at := descriptorOf(c), c.Buffer(c.Arg(1).Uint()), c.Arg(2).Uint()
	n, err := d.ReadAt(b, at)
	c.Return(err, SetFileError, func(to abi.Slot) {
		to.Field(0).SetBytes(b[:n])
		to.Field(1).SetBool(n < len(b))
	})
}

func writeFile(c Call) {
	d, b, at := descriptorOf(c), c.Arg(1).Bytes(), c.Arg(2).Uint()
	n, err := d.WriteAt(b, at)
	if n > 0 { // the guest learns the reason from its next call
		err = nil
	}
	c.Return(err, SetFileError, func(to abi.Slot) { to.SetUint(uint64(n)) })
}

func nextEntry(c Call) {
	next, err := c.Arg(0).Object().(*Entries).Next()
	c.Return(err, SetFileError, func(to abi.Slot) {
		if next == nil {
			to.SetCase(abi.None)
			return
		}
		SetEntry(to.SetCase(abi.Some), next)
	})
}
