package gobuild

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// A hook is a statement at the beginning of a function of the standard library. Without a
// function, it adds fields to the receiver's struct.
type hook struct {
	pkg, receiver, function string
	// statement has $0 for the receiver, and $1 and so on for the parameters.
	statement string
	// variable is a declaration for the function's file. Package glue sets it.
	variable string
}

var (
	listenHook = hook{
		"net", "ListenConfig", "Listen",
		"if WasmatrixListen != nil { $3 = WasmatrixListen($2, $3) }",
		"var WasmatrixListen func(string, string) string",
	}
	listenTCPHook = hook{
		"net", "", "ListenTCP",
		"if WasmatrixListen != nil && $2 != nil { WasmatrixListen($1, $2.String()) }", "",
	}
	clientHook = hook{
		"net/http", "Transport", "RoundTrip",
		"if WasmatrixRoundTrip != nil { if r, err := WasmatrixRoundTrip($0, $1); r != nil || err != nil { return r, err } }",
		"var WasmatrixRoundTrip func(*Transport, *Request) (*Response, error)",
	}
)

// hooks are for pools and commands. They depend only on exported signatures, which Go promises to
// keep.
var hooks = []hook{
	listenHook, listenTCPHook, clientHook,
	{
		"net", "Dialer", "DialContext",
		"if WasmatrixDial != nil { if c, err := WasmatrixDial($1, $0, $2, $3); c != nil || err != nil { return c, err } }",
		"var WasmatrixDial func(context.Context, *Dialer, string, string) (Conn, error)",
	},
	{ // The node looks up a host when a guest connects to it, but pgx first does so itself.
		"net", "Resolver", "LookupHost", `if $2 != "" && ($0 == nil || $0.Dial == nil) { return []string{$2}, nil }`, "",
	},
	{
		"net/http", "Server", "Serve",
		"if WasmatrixServe != nil { WasmatrixServe($0, $1) }",
		"var WasmatrixServe func(*Server, net.Listener)",
	},
	{
		"crypto/tls", "", "NewListener", "if WasmatrixListener != nil { WasmatrixListener($1, $2) }",
		"var WasmatrixListener func(net.Listener, *Config)",
	},
	{ // Guests get no signals. Go would wait for them in a busy loop, and never look at sockets again.
		"os/signal", "", "Notify", "if $1 != nil { return }", "",
	},
}

// hookStdlib adds the hooks of the packages that a program contains.
func hookStdlib(files overlay, p *program, hooks []hook) error {
	for _, h := range hooks {
		if pkg := p.find(h.pkg); pkg != nil {
			if err := h.addTo(pkg, files); err != nil {
				return err
			}
		}
	}
	return nil
}

func (h hook) addTo(pkg *listed, files overlay) error {
	for _, name := range pkg.GoFiles {
		name = filepath.Join(pkg.Dir, name)
		source, changed := files[name]
		if !changed {
			raw, err := os.ReadFile(name)
			if err != nil {
				return err
			}
			source = string(raw)
		}
		if begin := "\ntype " + h.receiver + " struct {"; h.function == "" && strings.Contains(source, begin) {
			files[name] = strings.Replace(source, begin, begin+h.statement+";", 1)
			return nil
		}
		if h.function == "" || !strings.Contains(source, " "+h.function+"(") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && h.matches(f) {
				at := int(f.Body.Lbrace-file.FileStart) + 1 // in the same line, so that stack traces stay right
				files[name] = source[:at] + parameters(f).Replace(h.statement) + ";" + source[at:] + "\n" + h.variable + "\n"
				return nil
			}
		}
	}
	return fmt.Errorf("can't find %s.%s in this version of Go; update wasmatrix", h.pkg, cmp.Or(h.function, h.receiver))
}

func (h hook) matches(f *ast.FuncDecl) bool {
	if f.Name.Name != h.function || f.Body == nil {
		return false
	}
	if f.Recv == nil {
		return h.receiver == ""
	}
	pointer, ok := f.Recv.List[0].Type.(*ast.StarExpr)
	return ok && fmt.Sprint(pointer.X) == h.receiver
}

// parameters replaces $0 and the others with the names that a function has for them.
func parameters(f *ast.FuncDecl) *strings.Replacer {
	var pairs []string
	if f.Recv != nil && len(f.Recv.List[0].Names) > 0 {
		pairs = append(pairs, "$0", f.Recv.List[0].Names[0].Name)
	}
	n := 0
	for _, field := range f.Type.Params.List {
		for _, name := range field.Names {
			n++
			pairs = append(pairs, "$"+strconv.Itoa(n), name.Name)
		}
	}
	return strings.NewReplacer(pairs...)
}
