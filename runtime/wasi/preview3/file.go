package preview3

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
)

// fileFunctions are the functions for files that differ from WASI 0.2.
var fileFunctions = world.Functions{
	"wasi:filesystem/types@0.3#[method]descriptor.read-via-stream": func(c world.Call) {
		provide(c, descriptorOf(c).Input(c.Guest, c.Arg(1).Uint()), world.SetFileError)
	},
	"wasi:filesystem/types@0.3#[method]descriptor.write-via-stream": func(c world.Call) {
		accept(c, 1, descriptorOf(c).Output(c.Arg(2).Uint()), world.SetFileError)
	},
	"wasi:filesystem/types@0.3#[method]descriptor.append-via-stream": func(c world.Call) {
		accept(c, 1, descriptorOf(c).Append(), world.SetFileError)
	},
	"wasi:filesystem/types@0.3#[method]descriptor.read-directory": readDirectory,
}

func descriptorOf(c world.Call) *world.Descriptor { return c.Arg(0).Object().(*world.Descriptor) }

// readDirectory returns a stream with the entries of a directory.
func readDirectory(c world.Call) {
	from, err := descriptorOf(c).Entries()
	data, end := c.Result().Field(0).SetChannel(), c.Result().Field(1).SetChannel()
	c.Go(func(*abi.Call) {
		if err == nil {
			defer from.Drop(c.Context)
		}
		for err == nil {
			room, open := data.Room()
			if !open {
				break
			}
			var next *files.Entry
			if next, err = from.Next(); next == nil {
				break
			}
			world.SetEntry(room.At(0), next)
			data.Wrote(1)
		}
		data.Close()
		end.Send(err, func(to abi.Slot) { world.SetEnd(to, err, world.SetFileError) })
	})
}
