package conventions

import (
	"go/ast"
	"go/parser"
	"maps"
	"path/filepath"
	"strings"
	"testing"
)

// A type with more methods probably has several jobs. Ask which of its state changes together, and
// give that a type of its own. The methods of embedded types of the same package count, too.
func TestTypesHaveFewMethods(t *testing.T) {
	const most = 80
	for _, p := range packages(t) {
		if generated(t, p) {
			continue
		}
		types := typesOf(t, p)
		for name := range types {
			if n := len(types.methods(name)); n > most {
				t.Errorf("%s.%s has %d methods, but may have %d: split it", strings.TrimPrefix(p.ImportPath, module+"/"), name, n, most)
			}
		}
	}
}

// declared holds the types of a package, by name.
type declared map[string]*declaredType

type declaredType struct {
	methods map[string]bool
	embeds  []string
}

func typesOf(t *testing.T, p goPackage) declared {
	t.Helper()
	types := declared{}
	for _, file := range p.GoFiles {
		ast.Inspect(parse(t, filepath.Join(p.Dir, file), parser.SkipObjectResolution), func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv != nil {
					types.get(typeName(n.Recv.List[0].Type)).methods[n.Name.Name] = true
				}
				return false
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok {
					types.get(n.Name.Name).embed(s)
				}
			}
			return true
		})
	}
	return types
}

func (d declared) get(name string) *declaredType {
	if d[name] == nil {
		d[name] = &declaredType{methods: map[string]bool{}}
	}
	return d[name]
}

func (d *declaredType) embed(s *ast.StructType) {
	for _, field := range s.Fields.List {
		if len(field.Names) == 0 {
			d.embeds = append(d.embeds, typeName(field.Type))
		}
	}
}

// methods returns the names of a type's own methods and of those that it embeds.
func (d declared) methods(name string) map[string]bool {
	if d[name] == nil { // it is from another package
		return nil
	}
	all := maps.Clone(d[name].methods)
	for _, embedded := range d[name].embeds {
		maps.Copy(all, d.methods(embedded))
	}
	return all
}

// typeName returns the name of a type of this package, or "".
func typeName(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.StarExpr:
		return typeName(x.X)
	case *ast.IndexExpr:
		return typeName(x.X)
	case *ast.IndexListExpr:
		return typeName(x.X)
	}
	return ""
}
