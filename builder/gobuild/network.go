package gobuild

import (
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/wasmatrix/wasmatrix/builder/gobuild/guest"
)

// networkHooks give a process files for its Unix sockets, and errors for what its network lacks.
var networkHooks = []hook{
	{"net", "", "socket", "if err := wasmatrixPrepare($7, $8); err != nil { return nil, err }", ""},
	{"net", "", "fakeAddr", "if key := wasmatrixKey($1); key.address != `` { return key }", ""},
	{"net", "", "validateResolvedAddr", "if _, ok := $3.(*UnixAddr); ok { return nil }", ""},
	{"net", "fakeNetFD", "writeTo", "if err := $0.wasmatrixDeliverable($2); err != nil { return 0, err }", ""},
	// If an address is in use, Go would close the descriptor 0, which such a socket never had.
	{"net", "netFD", "Close", "if $0.fakeNetFD == nil && $0.pfd.Sysfd == 0 { return nil }", ""},
	{ // WASI can't create the file of a socket. An empty file with a certain time stands for it.
		"os", "", "fillFileStatFromSys",
		"if s := &$1.sys; s.Mtime == WasmatrixSocketTime*1e9 && s.Size == 0 && s.Filetype == syscall.FILETYPE_REGULAR_FILE " +
			"{ s.Filetype = syscall.FILETYPE_SOCKET_STREAM }",
		"const WasmatrixSocketTime = 0o140000",
	},
}

// transportHooks let Go's own HTTP client use the connections of package transport.
var transportHooks = []hook{
	{
		"net/http", "Transport", "dialConn",
		"if WasmatrixPlan != nil { $1 = $0.wasmatrixPlan($1, $2); defer func() { err = wasmatrixDialOf($1).End(err) }() }", "",
	},
	{"net/http", "Transport", "dial", "if wasmatrixDialOf($1) != nil { return $0.wasmatrixDial($1, $2, $3) }", ""},
	{ // Patch releases of Go have moved the parameter trace.
		"net/http", "persistConn", "addTLS",
		"if d := wasmatrixDialOf($1); d != nil && d.ByNode() { return $0.wasmatrixTLS($1, trace) }", "",
	},
	{"net/http", "persistConn", "shouldRetryRequest", "$2 = wasmatrixForRetry($2)", ""},
	// Go keeps the connections of such requests apart from the others.
	{"net/http", "Request", "requiresHTTP1", `if $0.Header.Get("Upgrade") != "" { return true }`, ""},
	// Requests that would share one connection of HTTP/2 need one each.
	{"net/http", "Transport", "maxIdleConnsPerHost", "if $0.MaxIdleConnsPerHost == 0 && $0.protocols().HTTP2() { return 32 }", ""},
}

// addNetwork adds the hooks above, and the files that they call.
func addNetwork(files overlay, p *program) error {
	for path, name := range map[string]string{"net": "sockets.go", "net/http": "http.go"} {
		source, err := fs.ReadFile(guest.Source, "_std/"+name)
		if err != nil {
			return err
		}
		if pkg := p.find(path); pkg != nil {
			files[filepath.Join(pkg.Dir, "wasmatrix_"+name)] = string(source)
		}
	}
	return hookStdlib(files, p, slices.Concat(networkHooks, transportHooks))
}

const socketsGlue = `package glue

import (
	"net"

	"` + guestPath + `/remark"
)

func init() { net.WasmatrixRemark = remark.Once }
`

const transportGlue = `package glue

import (
	"context"
	"net/http"

	"` + guestPath + `/transport"
)

func init() {
	http.WasmatrixRoundTrip = transport.PlainGRPC
	http.WasmatrixPlan = func(ctx context.Context, t *http.Transport, scheme, at string, proxy, upgrade bool) http.WasmatrixDial {
		return transport.Plan(ctx, t, scheme, at, proxy, upgrade)
	}
}
`
