package preview2

import (
	"errors"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

var fileStreamFunctions = map[string]func(call){
	"wasi:filesystem/types#filesystem-error-code": func(c call) {
		err := c.Arg(0).Object().(*streamError).err
		if _, isFile := errors.AsType[files.Error](err); !isFile {
			c.Result().SetCase(none)
			return
		}
		c.Result().SetCase(some).SetCase(codeOf(err))
	},
	"wasi:filesystem/types#[method]descriptor.read-via-stream": func(c call) {
		d, at := c.self(), c.position(1)
		c.done(d.allows(canRead), func(to abi.Slot) { to.SetObject(&input{file: d.use(), at: at}) })
	},
	"wasi:filesystem/types#[method]descriptor.write-via-stream": func(c call) {
		d, at := c.self(), c.position(1)
		c.done(d.allows(canWrite), func(to abi.Slot) { to.SetObject(&output{file: d.use(), at: at}) })
	},
	"wasi:filesystem/types#[method]descriptor.append-via-stream": func(c call) {
		d := c.self()
		c.done(d.allows(canWrite), func(to abi.Slot) { to.SetObject(&output{file: d.use(), append: true}) })
	},
	"wasi:filesystem/types#[method]descriptor.read":  readFile,
	"wasi:filesystem/types#[method]descriptor.write": writeFile,
	"wasi:filesystem/types#[method]descriptor.read-directory": func(c call) {
		d := c.self()
		var err error
		if d.Info().Kind != files.Directory {
			err = files.ErrNotDirectory
		}
		c.done(err, func(to abi.Slot) { to.SetObject(&entries{shared: d.use()}) })
	},
	"wasi:filesystem/types#[method]directory-entry-stream.read-directory-entry": nextEntry,
}

func readFile(c call) {
	d, b, at := c.self(), c.some(c.Arg(1).Uint()), c.position(2)
	err := d.allows(canRead)
	var n int
	if err == nil {
		n, err = d.Read(b, at)
	}
	c.done(err, func(to abi.Slot) {
		to.Field(0).SetBytes(b[:n])
		to.Field(1).SetBool(n < len(b))
	})
}

func writeFile(c call) {
	d, b, at := c.self(), c.Arg(1).Bytes(), c.position(2)
	err := d.allows(canWrite)
	var n int
	if err == nil {
		n, err = d.Write(b, at)
	}
	if n > 0 { // the guest learns the reason from its next call
		err = nil
	}
	c.done(err, func(to abi.Slot) { to.SetUint(uint64(n)) })
}

func nextEntry(c call) {
	next, err := c.Arg(0).Object().(*entries).read()
	c.done(err, func(to abi.Slot) {
		if next == nil {
			to.SetCase(none)
			return
		}
		to = to.SetCase(some)
		setKind(to.Field(0), next.Kind)
		to.Field(1).SetText(next.Name)
	})
}
