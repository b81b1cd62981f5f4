package dockerfile

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

// The limits of one evaluation. They count work, so a busy machine gets the same result. maxTime
// only ends statements that are slow because an image has very many files.
const (
	maxTime       = time.Minute
	maxStatements = 5000
	maxExpansions = 2000      // in the text of the scripts
	maxValue      = 16 << 10  // bytes of a variable
	maxScript     = 128 << 10 // bytes
	maxBytes      = 16 << 20  // of all scripts and arguments, and of the variables at each statement
)

var errTooLong = errors.New("it doesn't end, or is too large")

// budget counts the work of an evaluation.
type budget struct {
	statements, expansions, bytes int

	stop context.CancelCauseFunc
}

// spend accounts for a statement, and ends the evaluation if a limit is exceeded.
func (b *budget) spend(env expand.Environ, words ...string) error {
	largest := 0
	for name, v := range env.Each {
		size := len(name) + len(v.Str) + len(strings.Join(v.List, " "))
		for key, value := range v.Map {
			size += len(key) + len(value)
		}
		b.bytes, largest = b.bytes+size, max(largest, size)
	}
	size := len(strings.Join(words, " "))
	b.statements, b.bytes = b.statements+1, b.bytes+size
	if b.statements > maxStatements || b.expansions > maxExpansions || b.bytes > maxBytes || largest > maxValue || size > maxScript {
		b.stop(errTooLong)
		return errTooLong
	}
	return nil
}

const (
	// statementDevice, followed by a kind, is the standard error of each statement. The interpreter
	// opens and closes it, which is our only way to learn where a statement begins and ends.
	statementDevice = "/dev/statement/"

	inBranch, inBackground, inValue = "branch", "background", "value"

	unknownVariable = "WASMATRIX_UNKNOWN"
)

// scope is a running statement that affects the commands in it.
type scope struct {
	kind    string
	missing []string // the files that it has not found
}

func (s *shell) enter(kind string) *device {
	file := &device{Reader: strings.NewReader(""), Writer: &s.output}
	if depth := len(s.scopes); kind != "" {
		s.scopes = append(s.scopes, &scope{kind: kind})
		file.closed = func() { s.scopes = s.scopes[:min(depth, len(s.scopes))] }
	}
	return file
}

func (s *shell) parse(script string) (*syntax.File, error) {
	if err := s.spend(variables{}, script); err != nil {
		return nil, err
	}
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return nil, err
	}
	s.spelling.check(file, script)
	s.expansions += confine(file)
	return file, nil
}

// confine changes a script so that it runs in one goroutine, reports each statement, and can't
// multiply the size of a value within a statement. It returns the number of expansions.
func confine(script syntax.Node) (expansions int) {
	inList := map[*syntax.Stmt]bool{}
	syntax.Walk(script, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.Stmt:
			confineStatement(n, inList)
		case *syntax.CmdSubst:
			expansions++
			if len(n.Stmts) > 0 && n.Stmts[0].Cmd != nil {
				n.Stmts = []*syntax.Stmt{subshell(inValue, n.Stmts...)}
			}
		case *syntax.DeclClause: // export $(cat .env) would fail on the unknown names
			n.Args = slices.DeleteFunc(n.Args, func(a *syntax.Assign) bool {
				if a.Name != nil || a.Value == nil {
					return false
				}
				_, isOutput := a.Value.Parts[0].(*syntax.CmdSubst)
				return isOutput
			})
			confineAssignments(n.Args)
		case *syntax.CallExpr:
			confineAssignments(n.Assigns)
		case *syntax.ParamExp:
			expansions++
			confineParameter(n)
		case *syntax.Word:
			var text string
			for _, part := range n.Parts {
				if lit, ok := part.(*syntax.Lit); ok {
					text += lit.Value
				}
			}
			if _, list, ok := strings.Cut(text, "{"); ok && (strings.Count(list, ",") > 8 || strings.Contains(list, "..")) {
				n.Parts = literal(Unknown).Parts
			}
		}
		return true
	})
	return expansions
}

func confineStatement(n *syntax.Stmt, inList map[*syntax.Stmt]bool) {
	if n.Cmd == nil {
		return
	}
	n.Redirs = slices.DeleteFunc(n.Redirs, func(r *syntax.Redirect) bool { // the interpreter has three descriptors
		return r.N != nil && r.N.Value > "2" || r.Op == syntax.DplOut && r.Word.Lit() != "1" && r.Word.Lit() != "2"
	})
	kind := ""
	switch c := n.Cmd.(type) {
	case *syntax.IfClause:
		kind = inBranch
		for _, condition := range c.Cond { // what its lists miss belongs to the branches
			for node := range syntax.Preorder(condition) {
				if part, ok := node.(*syntax.Stmt); ok {
					inList[part] = true
				}
			}
		}
	case *syntax.BinaryCmd:
		if c.Op == syntax.Pipe || c.Op == syntax.PipeAll {
			writer := subshell("", c.X)
			writer.Redirs = []*syntax.Redirect{{Op: syntax.RdrOut, Word: literal("/dev/null")}}
			n.Cmd = &syntax.Block{Stmts: []*syntax.Stmt{writer, subshell(inValue, c.Y)}}
			break
		}
		inList[c.X] = true
		if !inList[n] {
			kind = inBranch
		}
	}
	if n.Background || n.Disown {
		kind, n.Background, n.Disown = inBackground, false, false
		n.Cmd = &syntax.Subshell{Stmts: []*syntax.Stmt{{Cmd: n.Cmd}}}
	}
	n.Redirs = slices.Insert(n.Redirs, 0, reporting(kind))
}

func confineParameter(n *syntax.ParamExp) {
	if n.Param != nil && slices.Contains([]string{"$", "PPID", "RANDOM", "SRANDOM"}, n.Param.Value) {
		n.Param.Value = unknownVariable
	}
	if r := n.Repl; r != nil && r.All && r.With != nil && len(r.With.Parts) > 0 && (r.With.Lit() == "" || len(r.With.Lit()) > 4) {
		r.With = literal(Unknown)
	}
	if e := n.Exp; e != nil && e.Word != nil && (e.Op == syntax.AssignUnset || e.Op == syntax.AssignUnsetOrNull) {
		e.Word.Parts = append(e.Word.Parts, checkOfLimits())
	}
}

// confineAssignments checks the limits between the assignments of one statement.
func confineAssignments(all []*syntax.Assign) {
	for n, a := range all {
		switch {
		case n == 0:
		case a.Array != nil && len(a.Array.Elems) > 0: // a failed check would leave the other elements
			a.Array.Elems = []*syntax.ArrayElem{{Value: literal(Unknown)}}
		case a.Value != nil && a.Value.Lit() == "":
			a.Value.Parts = slices.Insert(a.Value.Parts, 0, checkOfLimits())
		}
	}
}

// checkOfLimits returns $(:), which is empty, and counts as a statement.
func checkOfLimits() syntax.WordPart {
	return &syntax.CmdSubst{Stmts: []*syntax.Stmt{{Cmd: &syntax.CallExpr{Args: []*syntax.Word{literal(":")}}}}}
}

func subshell(kind string, statements ...*syntax.Stmt) *syntax.Stmt {
	return &syntax.Stmt{Cmd: &syntax.Subshell{Stmts: statements}, Redirs: []*syntax.Redirect{reporting(kind)}}
}

func reporting(kind string) *syntax.Redirect {
	return &syntax.Redirect{Op: syntax.RdrOut, N: &syntax.Lit{Value: "2"}, Word: literal(statementDevice + kind)}
}

func literal(text string) *syntax.Word {
	return &syntax.Word{Parts: []syntax.WordPart{&syntax.Lit{Value: text}}}
}
