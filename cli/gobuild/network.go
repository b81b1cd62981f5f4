package gobuild

import (
	"io/fs"
	"path/filepath"

	"github.com/wasmatrix/wasmatrix/cli/gobuild/guest"
)

// networkHooks give a process files for its Unix sockets, and errors for what its network lacks.
var networkHooks = []hook{
	{"net", "", "socket", "if err := wasmatrixPrepare($7, $8); err != nil { return nil, err }", ""},
	{"net", "", "fakeAddr", "if key, _ := wasmatrixSocketFile($1); key.address != `` { return key }", ""},
	{"net", "", "validateResolvedAddr", "if _, ok := $3.(*UnixAddr); ok { return nil }", ""},
	{"net", "fakeNetFD", "writeTo", "if err := $0.wasmatrixDeliverable($2); err != nil { return 0, err }", ""},
	{"net", "Resolver", "lookupIP", "$0.wasmatrixCheck()", ""},
	{"net", "Resolver", "lookupHost", "$0.wasmatrixCheck()", ""},
	{ // WASI can't create the file of a socket. An empty file with a certain time stands for it.
		"os", "", "fillFileStatFromSys",
		"if s := &$1.sys; s.Mtime == WasmatrixSocketTime*1e9 && s.Size == 0 && s.Filetype == syscall.FILETYPE_REGULAR_FILE " +
			"{ s.Filetype = syscall.FILETYPE_SOCKET_STREAM }",
		"const WasmatrixSocketTime = 0o140000",
	},
}

// addNetwork adds the hooks above, and the files that they call.
func addNetwork(files overlay, p *program) error {
	for path, name := range map[string]string{"net": "sockets.go"} {
		source, err := fs.ReadFile(guest.Source, "_std/"+name)
		if err != nil {
			return err
		}
		if pkg := p.find(path); pkg != nil {
			files[filepath.Join(pkg.Dir, "wasmatrix_"+name)] = string(source)
		}
	}
	return hookStdlib(files, p, networkHooks)
}

const socketsGlue = `package glue

import (
	"net"

	"` + guestPath + `/remark"
)

func init() { net.WasmatrixRemark = remark.Once }
`
