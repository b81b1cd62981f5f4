package preview2

import (
	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/files"
)

// fileFunctions3 are the functions for files that differ from WASI 0.2.
var fileFunctions3 = Functions{
	"wasi:filesystem/types@0.3#[method]descriptor.read-via-stream": func(c Call) {
		provide(c, descriptorOf3(c).Input(c.Arg(1).Uint()), SetFileError)
	},
	"wasi:filesystem/types@0.3#[method]descriptor.write-via-stream": func(c Call) {
		accept(c, 1, descriptorOf3(c).Output(c.Arg(2).Uint()), SetFileError)
	},
	"wasi:filesystem/types@0.3#[method]descriptor.append-via-stream": func(c Call) {
		accept(c, 1, descriptorOf3(c).Append(), SetFileError)
	},
	"wasi:filesystem/types@0.3#[method]descriptor.read-directory": readDirectory,
}

func descriptorOf3(c Call) *Descriptor { return c.Arg(0).Object().(*Descriptor) }

// readDirectory returns a stream with the entries of a directory.
func readDirectory(c Call) {
	from, err := descriptorOf3(c).Entries()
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
			SetEntry(room.At(0), next)
			data.Wrote(1)
		}
		data.Close()
		end.Send(err, func(to abi.Slot) { SetEnd(to, err, SetFileError) })
	})
}
