package sqlite

import (
	"errors"
	"fmt"
	"strings"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// vacuumInto takes a connection that has run PRAGMA wasmatrix_vacuum, an absolute path, and the
// declared functions. It writes the copy to that path, and returns why that has failed, or "".
func vacuumInto(c *native.Call) (any, error) {
	conn, err := native.State[connections](c.Run).Get(c.Int(0))
	if err != nil {
		return nil, err
	}
	if conn.running != nil {
		return nil, native.TypeError("This database connection is busy executing a query")
	}
	root, path := c.Files().Root(), strings.TrimPrefix(c.Text(1), "/")
	defer root.Close()
	if info, err := root.Lookup(path, true); err == nil && info.Size > 0 {
		return "output file already exists", nil
	}
	file, err := root.Open(path, files.How{Follow: true, Create: true, Truncate: true})
	if err == nil {
		defer file.Close() // the file system outlasts a killed child
		if err = conn.copyTo(c, file); err != nil {
			err = errors.Join(err, root.Remove(path))
		}
	}
	if err != nil {
		return fmt.Sprintf("unable to write /%s: %v", path, err), nil
	}
	return "", nil
}

func (c *connection) copyTo(call *native.Call, file *files.File) (err error) {
	for at := int64(0); ; {
		st := capability.Statement{Text: "SELECT wasmatrix_vacuumed(?)", State: &c.state}
		st.Args, st.Functions.Declared = st.Args.Append(capability.Value{Kind: capability.Integer, Int: at}), call.Text(2)
		var r capability.Result
		call.WithoutFiles(func() { r, err = c.session.Run(call.Ctx, c.Connection, st) })
		if err != nil {
			return err
		}
		part, _, _ := r.Rows.Next()
		if len(part.Bytes) == 0 {
			return file.Sync(call.Ctx)
		}
		if _, err := file.Write(part.Bytes, at); err != nil {
			return err
		}
		at += int64(len(part.Bytes))
	}
}
