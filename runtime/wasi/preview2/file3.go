package preview2

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// fileFunctions3 are the functions for files that differ from WASI 0.2.
var fileFunctions3 = map[string]func(call){
	"wasi:filesystem/types@0.3#[method]descriptor.read-via-stream": func(c call) {
		d, at := c.self(), c.position(1)
		c.provide(&input{file: d.use(), at: at, err: d.allows(canRead)}, setFileError)
	},
	"wasi:filesystem/types@0.3#[method]descriptor.write-via-stream": func(c call) {
		d, at := c.self(), c.position(2)
		c.accept(1, &output{file: d.use(), at: at, err: d.allows(canWrite)}, setFileError)
	},
	"wasi:filesystem/types@0.3#[method]descriptor.append-via-stream": func(c call) {
		d := c.self()
		c.accept(1, &output{file: d.use(), append: true, err: d.allows(canWrite)}, setFileError)
	},
	"wasi:filesystem/types@0.3#[method]descriptor.read-directory": readDirectory,
}

// readDirectory returns a stream with the entries of a directory.
func readDirectory(c call) {
	d := c.self()
	from := &entries{shared: d.use()}
	data, end := c.Result().Field(0).SetChannel(), c.Result().Field(1).SetChannel()
	c.Call.Guest.Go(c.ctx, func(*abi.Call) {
		defer from.release()
		var err error
		if d.Info().Kind != files.Directory {
			err = files.ErrNotDirectory
		}
		for err == nil {
			room, open := data.Room()
			if !open {
				break
			}
			var next *files.Entry
			if next, err = from.read(); next == nil {
				break
			}
			setKind(room.At(0).Field(0), next.Kind)
			room.At(0).Field(1).SetText(next.Name)
			data.Wrote(1)
		}
		data.Close()
		end.Send(err, func(to abi.Slot) { setEnd(to, err, setFileError) })
	})
}
