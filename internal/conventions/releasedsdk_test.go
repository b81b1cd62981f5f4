package conventions

import (
	"go/ast"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// publishedGo lists what the SDK for Go exports, on any system, with the types of functions and
// fields.
func publishedGo(t *testing.T) (names []string) {
	t.Helper()
	for _, file := range slices.Concat(glob(t, "sdk/go/*.go"), glob(t, "sdk/go/*/*.go")) {
		if !strings.HasSuffix(file, "_test.go") {
			for _, name := range exportsOf(t, file) {
				names = append(names, filepath.Dir(file)+" "+name)
			}
		}
	}
	for _, name := range exportsOf(t, "sdk/go/internal/abi/error.go") {
		if strings.HasPrefix(name, "Error.") || strings.HasPrefix(name, "Status.") { // exported as aliases
			names = append(names, "sdk/go "+name)
		}
	}
	return names
}

func exportsOf(t *testing.T, file string) (names []string) {
	t.Helper()
	parsed := parse(t, filepath.Join(root(t), file), 0)
	ast.FileExports(parsed)
	ast.Inspect(parsed, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncDecl:
			name := n.Name.Name
			if n.Recv != nil {
				name = strings.TrimPrefix(typeText(n.Recv.List[0].Type), "*") + "." + name
			}
			if ast.IsExported(name) {
				names = append(names, name+" "+typeText(n.Type))
			}
		case *ast.ValueSpec:
			for _, name := range n.Names {
				names = append(names, name.Name)
			}
		case *ast.TypeSpec:
			names = append(names, typeAndFields(n)...)
		default:
			return true
		}
		return false
	})
	return names
}

// typeAndFields gives each field of a struct its own line, so that fields can be added. An
// interface is one line, because another method would break its implementations.
func typeAndFields(spec *ast.TypeSpec) []string {
	record, ok := spec.Type.(*ast.StructType)
	if !ok {
		return []string{spec.Name.Name + " " + typeText(spec.Type)}
	}
	names := []string{spec.Name.Name + " struct"}
	for _, field := range record.Fields.List {
		if len(field.Names) == 0 {
			names = append(names, spec.Name.Name+" embeds "+typeText(field.Type))
		}
		for _, name := range field.Names {
			names = append(names, spec.Name.Name+"."+name.Name+" "+typeText(field.Type))
		}
	}
	return names
}

// typeText prints a type without the names of parameters and results, which may change.
func typeText(typ ast.Expr) string {
	ast.Inspect(typ, func(node ast.Node) bool {
		if f, ok := node.(*ast.FuncType); ok {
			f.Params, f.Results = unnamed(f.Params), unnamed(f.Results)
		}
		return true
	})
	return types.ExprString(typ)
}

func unnamed(fields *ast.FieldList) *ast.FieldList {
	if fields == nil {
		return nil
	}
	var list []*ast.Field
	for _, field := range fields.List {
		list = append(list, slices.Repeat([]*ast.Field{{Type: field.Type}}, max(1, len(field.Names)))...)
	}
	return &ast.FieldList{List: list}
}

// otherSDKs says how to find names in the SDKs for which Go has no parser.
var otherSDKs = []struct {
	files  string
	top    string // an unindented line, with a name or a list of names
	owner  string // an unindented line that begins a type
	member string // a line within that type
}{
	{
		files:  "sdk/rust/src/*.rs",
		top:    `^pub (?:fn|struct|enum|trait|type|const|mod) (\w+)|^pub use \w+::\{?([\w, ]+)|^macro_rules! (\w+)`,
		owner:  `^(?:pub struct|pub enum|impl(?:<.*?>)?) (\w+)`,
		member: `^    (?:pub (?:const )?(?:fn )?(\w+)|([A-Z]\w*))`,
	},
	{
		files:  "sdk/as/assembly/*.ts",
		top:    `^export \{([\w, ]+)\}`,
		owner:  `^export (?:class|enum) (\w+)`,
		member: `^  (?:static |get |readonly )*(\w+)(?:[(<:,]| =)|\bpublic (?:readonly )?(\w+)`,
	},
	{
		files:  "sdk/c/*.h",
		top:    `^static inline [^(]*\b(wm_\w+)\(|^#define (WM_\w+)|\} (wm_\w+);`,
		owner:  `^(?:typedef )?(enum)\b`,
		member: `\b(WM_\w+)(?: =|,)`,
	},
}

// publishedOtherSDKs lists the names in the SDKs for Rust, AssemblyScript and C, without types.
func publishedOtherSDKs(t *testing.T) (names []string) {
	t.Helper()
	for _, sdk := range otherSDKs {
		top, owner, member := regexp.MustCompile(sdk.top), regexp.MustCompile(sdk.owner), regexp.MustCompile(sdk.member)
		for _, file := range glob(t, sdk.files) {
			if strings.HasPrefix(filepath.Base(file), "imports.") { // private to the SDK
				continue
			}
			var within []string
			for line := range strings.Lines(read(t, file)) {
				for _, name := range captured(top, line) {
					names = append(names, file+" "+name)
				}
				if line[0] != ' ' && line[0] != '\n' {
					within = captured(owner, line)
				}
				for _, name := range captured(member, line) {
					if len(within) > 0 {
						names = append(names, file+" "+within[0]+"."+name)
					}
				}
			}
		}
	}
	return names
}

// captured returns the words in the groups of all matches.
func captured(expression *regexp.Regexp, line string) (words []string) {
	for _, m := range expression.FindAllStringSubmatch(line, -1) {
		words = append(words, strings.Fields(strings.ReplaceAll(strings.Join(m[1:], " "), ",", " "))...)
	}
	return words
}
