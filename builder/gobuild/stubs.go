package gobuild

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
)

// Programs mention calls of Linux that they rarely make. So the packages syscall and unix get the
// constants, types and functions that they have for Linux, from their own source. These functions
// return ENOSYS.

const unixPath = "golang.org/x/sys/unix"

// attributesHook adds the fields that programs set for their child processes.
var attributesHook = hook{
	"syscall", "SysProcAttr", "",
	"Chroot string; Credential *Credential; Setsid, Setpgid, Setctty, Noctty, Foreground bool; Ctty, Pgid int; Pdeathsig Signal", "",
}

func addStubs(tool *toolchain, files overlay, p *program) error {
	for _, name := range []string{"syscall", unixPath} {
		pkg := p.find(name)
		if pkg == nil || pkg.Dir == "" {
			continue
		}
		dir, err := editable(tool, files, pkg)
		if err == nil {
			files[filepath.Join(dir, "stubs_"+addedFile)], err = stubsFor(pkg.Dir)
		}
		if err == nil && name == "syscall" {
			err = attributesHook.addTo(pkg, files)
		}
		if err != nil {
			return fmt.Errorf("add Linux's names to package %s: %w", name, err)
		}
	}
	return nil
}

// stubs is the file for one of the two packages.
type stubs struct {
	strings.Builder

	has     map[string]bool // the names that the package has for WASI
	syscall string          // how it refers to that package
	places  *token.FileSet
}

func stubsFor(dir string) (string, error) {
	s := &stubs{has: map[string]bool{}, places: token.NewFileSet()}
	if s.WriteString("package " + filepath.Base(dir) + "\n\nimport \"unsafe\"\n"); filepath.Base(dir) == "unix" {
		s.syscall = "syscall."
		s.WriteString("import (\"syscall\"; \"time\")\nvar _ time.Time\nvar Stdin, Stdout, Stderr = 0, 1, 2\n")
	} else {
		s.WriteString("import \"sync\"\nvar ForkLock sync.RWMutex\n")
	}
	s.WriteString("var _ unsafe.Pointer\n")
	for _, system := range [][2]string{wasi, linux} {
		for _, name := range filesFor(dir, system).GoFiles {
			file, err := parser.ParseFile(s.places, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return "", err
			}
			for _, d := range file.Decls {
				if system == wasi {
					s.note(d)
				} else if s.adapt(d) {
					_ = printer.Fprint(s, s.places, d) // a builder takes everything
					s.WriteString("\n")
				}
			}
		}
	}
	return s.String(), nil
}

func (s *stubs) note(d ast.Decl) {
	ast.Inspect(d, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			s.has[n.Name.Name] = s.has[n.Name.Name] || n.Recv == nil
		case *ast.TypeSpec:
			s.has[n.Name.Name] = true
		case *ast.ValueSpec:
			for _, name := range n.Names {
				s.has[name.Name] = true
			}
		}
		_, group := n.(*ast.GenDecl)
		return group
	})
}

// adapt changes a declaration of Linux for WASI, and reports whether the package needs it.
func (s *stubs) adapt(d ast.Decl) bool {
	if f, ok := d.(*ast.FuncDecl); ok {
		return s.adaptFunction(f)
	}
	group, _ := d.(*ast.GenDecl)
	if group.Tok != token.CONST && group.Tok != token.TYPE {
		return false
	}
	group.Specs = slices.DeleteFunc(group.Specs, func(spec ast.Spec) bool {
		if constant, ok := spec.(*ast.ValueSpec); ok {
			s.adaptConstant(constant)
			return false
		}
		name := spec.(*ast.TypeSpec).Name.Name
		return s.has[name] || strings.HasSuffix(strings.ToLower(name), "mmapper")
	})
	return len(group.Specs) > 0
}

// sharedCodes are the errors and signals that programs compare with those of package os.
var sharedCodes = strings.Fields(`EACCES EAGAIN EBADF EBUSY ECONNABORTED ECONNREFUSED ECONNRESET EEXIST EINTR EINVAL EIO EISDIR
	ENOENT ENOSPC ENOSYS ENOTDIR ENOTEMPTY ENOTSUP EPERM EPIPE EROFS ETIMEDOUT EWOULDBLOCK EXDEV
	SIGHUP SIGINT SIGKILL SIGQUIT SIGTERM`)

// adaptConstant keeps the numbers of Linux's errors and signals apart from those of WASI.
func (s *stubs) adaptConstant(c *ast.ValueSpec) {
	name, value := c.Names[0].Name, ""
	if len(c.Values) == 1 {
		value = strings.TrimPrefix(types.ExprString(c.Values[0]), "syscall.")
	}
	switch {
	case s.has[name]:
		c.Names[0].Name = "_" // iota counts it
	case !ast.IsExported(name) && strings.Contains(value, ".") && !strings.Contains(value, "unsafe."): // of another package
		c.Values[0], c.Type = code("0"), nil
	case slices.Contains(sharedCodes, name):
		c.Values[0] = code(s.syscall + strings.Replace(name, "EWOULDBLOCK", "EAGAIN", 1))
	case strings.HasPrefix(value, "Errno(") || strings.HasPrefix(value, "Signal("):
		c.Values[0] = code(s.syscall + value + " + 100")
	}
}

// adaptFunction gives a function another body. One that can't return an error panics.
func (s *stubs) adaptFunction(f *ast.FuncDecl) bool {
	owner := f.Name.Name
	if f.Recv != nil {
		owner = strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")
	}
	if s.has[owner] || !ast.IsExported(owner) {
		return false
	}
	body := fmt.Sprintf("panic(%q)", "guests of wasmatrix don't have "+f.Name.Name)
	if results := f.Type.Results; results != nil {
		for _, r := range results.List {
			r.Names = slices.Repeat([]*ast.Ident{code("_")}, max(1, len(r.Names)))
		}
		last := results.List[len(results.List)-1]
		if kind := types.ExprString(last.Type); kind == "error" || strings.HasSuffix(kind, "Errno") {
			last.Names[0], body = code("failure"), "failure = "+s.syscall+"ENOSYS; return"
		}
	}
	switch owner {
	case "Getpid", "Getppid", "Getuid", "Geteuid", "Getgid", "Getegid", "Getpagesize":
		body = "return syscall." + owner + "()"
	case "Umask":
		body = "return 0"
	}
	f.Body = &ast.BlockStmt{List: []ast.Stmt{&ast.ExprStmt{X: code(body)}}}
	return true
}

// code returns a node that is printed as a text.
func code(text string) *ast.Ident { return ast.NewIdent(text) }
