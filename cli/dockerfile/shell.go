package dockerfile

import (
	"io"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

const (
	// Unknown stands for text that only a real run would tell, such as the output of a command.
	Unknown = "\ufffd"
	// maxValue is the length in bytes above which a value is unknown.
	maxValue = 64 << 10
)

// Known reports whether no word depends on what only a real build or run would tell.
func Known(words ...string) bool { return !strings.Contains(strings.Join(words, ""), Unknown) }

type variables map[string]string

// valueOf returns the value of an expression such as ${NAME:-DEFAULT}.
func (v variables) valueOf(expression string) string {
	w, err := syntax.NewParser().Document(strings.NewReader(expression))
	if err != nil {
		return Unknown
	}
	return (&shell{vars: v}).literal(w)
}

// call is a simple command.
type call struct {
	args []string
	dir  string
	env  variables
	// conditional says that it may not run, or runs beside other commands.
	conditional bool
}

// shell lists the commands of a script without running them. It decides no condition: what a branch
// or a loop changes becomes unknown.
type shell struct {
	vars     variables
	exported map[string]bool
	params   []string // from $1 on
	dir      string
	calls    []call
}

// callsOf returns the commands of a script that a call starts with some parameters.
func callsOf(script string, from call, params []string) ([]call, error) {
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return nil, err
	}
	s := &shell{vars: maps.Clone(from.env), exported: map[string]bool{}, params: params, dir: from.dir}
	for name := range from.env {
		s.exported[name] = true
	}
	s.run(file.Stmts, false)
	return s.calls, nil
}

func (s *shell) run(statements []*syntax.Stmt, inBranch bool) {
	for _, statement := range statements {
		conditional := inBranch || statement.Background
		switch c := statement.Cmd.(type) {
		case nil, *syntax.FuncDecl:
		case *syntax.CallExpr:
			s.call(c, conditional)
		case *syntax.DeclClause:
			s.assign(c.Args, c.Variant.Value == "export", conditional)
		case *syntax.Block:
			s.run(c.Stmts, conditional)
		case *syntax.Subshell:
			dir, vars := s.dir, maps.Clone(s.vars)
			s.run(c.Stmts, conditional)
			s.dir, s.vars = dir, vars
		case *syntax.BinaryCmd:
			s.run([]*syntax.Stmt{c.X}, conditional)
			s.run([]*syntax.Stmt{c.Y}, conditional || c.Op != syntax.AndStmt || isTest(c.X))
		default:
			syntax.Walk(c, func(n syntax.Node) bool {
				inner, ok := n.(*syntax.Stmt)
				if ok {
					s.run([]*syntax.Stmt{inner}, true)
				}
				return !ok
			})
		}
	}
}

func isTest(statement *syntax.Stmt) bool {
	switch c := statement.Cmd.(type) {
	case *syntax.TestClause:
		return true
	case *syntax.BinaryCmd:
		return isTest(c.X) || isTest(c.Y)
	case *syntax.CallExpr:
		return len(c.Args) > 0 && (c.Args[0].Lit() == "[" || c.Args[0].Lit() == "test")
	}
	return false
}

func (s *shell) call(c *syntax.CallExpr, conditional bool) {
	args, err := expand.Fields(s.config(), c.Args...)
	if err != nil {
		args = []string{Unknown}
	}
	switch {
	case len(args) == 0:
		s.assign(c.Assigns, false, conditional)
	case args[0] == "cd" && (conditional || len(args) != 2):
		s.dir = "/" + Unknown
	case args[0] == "cd":
		s.dir = absolute(s.dir, args[1])
	case args[0] == "shift", args[0] == "set" && slices.Contains(args, "--") && conditional:
		s.params = []string{Unknown}
	case args[0] == "set" && slices.Contains(args, "--"):
		s.params = args[slices.Index(args, "--")+1:]
	case args[0] == "unset" && !conditional:
		maps.DeleteFunc(s.vars, func(name, _ string) bool { return slices.Contains(args, name) })
	default:
		env := maps.Clone(s.vars)
		maps.DeleteFunc(env, func(name, _ string) bool { return !s.exported[name] })
		for _, a := range c.Assigns {
			env[a.Name.Value] = s.literal(a.Value)
		}
		s.calls = append(s.calls, call{args: args, dir: s.dir, env: env, conditional: conditional})
	}
}

func (s *shell) assign(all []*syntax.Assign, export, conditional bool) {
	for _, a := range all {
		if a.Name == nil { // an option
			continue
		}
		name := a.Name.Value
		s.exported[name] = s.exported[name] || export
		switch {
		case a.Naked:
		case conditional || a.Append || a.Array != nil || a.Index != nil:
			s.vars[name] = Unknown
		default:
			s.vars[name] = s.literal(a.Value)
		}
	}
}

func (s *shell) literal(w *syntax.Word) string {
	value, err := expand.Literal(s.config(), w)
	if err != nil || len(value) > maxValue {
		return Unknown
	}
	return value
}

func (s *shell) config() *expand.Config {
	return &expand.Config{
		Env: s,
		CmdSubst: func(w io.Writer, _ *syntax.CmdSubst) error {
			_, err := io.WriteString(w, Unknown)
			return err
		},
		ProcSubst: func(*syntax.ProcSubst) (string, error) { return Unknown, nil },
	}
}

// Get implements [expand.Environ].
func (s *shell) Get(name string) expand.Variable {
	value, ok := s.vars[name]
	switch n, _ := strconv.Atoi(name); { // 0 for other names
	case ok:
	case name == "@" || name == "*":
		return expand.Variable{Set: true, Kind: expand.Indexed, List: append([]string{}, s.params...)}
	case n > 0 && n <= len(s.params):
		value = s.params[n-1]
	case name == "PWD":
		value = s.dir
	case name == "0" || name == "HOME" || name == "HOSTNAME" || strings.HasPrefix(name, "HOME "), n > 0 && !Known(s.params...):
		value = Unknown
	default:
		return expand.Variable{}
	}
	return expand.Variable{Set: true, Kind: expand.String, Str: value}
}

// Set implements [expand.WriteEnviron], for ${NAME:=DEFAULT}.
func (s *shell) Set(name string, v expand.Variable) error {
	s.vars[name] = v.String()
	return nil
}

// Each implements [expand.Environ].
func (s *shell) Each(yield func(string, expand.Variable) bool) {
	for name := range s.vars {
		if !yield(name, s.Get(name)) {
			return
		}
	}
}

func absolute(dir, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(dir, name)
}
