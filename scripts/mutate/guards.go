package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// guard is a condition or a call that can be switched off.
type guard struct {
	pkg   *goPackage
	file  string
	lines span
	kind  string
	text  string

	parts   []span // the bytes of its expressions
	wrapper wrapper
	fired   bool // in any test
}

func (g *guard) String() string {
	return fmt.Sprintf("%s:%d: %s: %s", g.file, g.lines.from, g.kind, g.text)
}

// The kinds of guards. They follow from the words in names, so they are only a good guess.
const (
	access   = "access"   // refuses somebody who lacks a right
	fence    = "fence"    // refuses or skips something of another term, generation or attempt
	syncing  = "sync"     // writes to the disk
	deletion = "deletion" // keeps something from being deleted
	refusal  = "refusal"  // any other condition that returns an error, and any other call of a check
)

var (
	accessWords = anyOf("unauthenticated|authorize|denied|deny|forbidden|may|allow|permit|proven|only node")
	fenceWords  = anyOf("term|epoch|generation|revision|attempt|lease|fence|stale|quorum|majority|barrier|verify leader|leads")
	checkWords  = anyOf("check|validate|verify|require|confirm|support|admit|authorize|may|allow|" +
		"fence|barrier|leads|leading|only node")
	syncWords     = anyOf("sync|fsync|fdatasync|datasync")
	deletionWords = anyOf("delete|remove|erase|discard|purge|prune|drop|wipe|unlink")

	word = regexp.MustCompile(`[A-Z]?[a-z]+`)
)

func anyOf(words string) *regexp.Regexp { return regexp.MustCompile(`\b(` + words + `)s?\b`) }

// finder collects the guards of a package.
type finder struct {
	pkg    *goPackage
	files  *token.FileSet
	info   *types.Info
	checks map[types.Object]bool // the package's documented checks

	beforeRefusal map[ast.Stmt]bool // the last statements of the branches that skip a refusal
	found         []*guard
}

var describesCheck = regexp.MustCompile(`^\w+ returns an error (if|unless|while)\b`)

// noteCheck records a function that only its comment shows to be a check.
func (f *finder) noteCheck(decl ast.Decl) {
	if fn, ok := decl.(*ast.FuncDecl); ok && describesCheck.MatchString(fn.Doc.Text()) {
		f.checks[f.info.Defs[fn.Name]] = true
	}
}

func (f *finder) search(decl ast.Decl) {
	for node := range ast.Preorder(decl) {
		switch n := node.(type) {
		case *ast.BlockStmt:
			f.noteExemptions(n)
		case *ast.IfStmt:
			f.branch(decl, []ast.Expr{n.Cond}, n.Body.List)
		case *ast.SwitchStmt:
			for _, stmt := range n.Body.List {
				if clause, ok := stmt.(*ast.CaseClause); ok && n.Tag == nil {
					f.branch(decl, clause.List, clause.Body)
				}
			}
		case *ast.CallExpr:
			f.call(n)
			f.filter(decl, n)
		}
	}
}

// noteExemptions records where a block that ends with a refusal succeeds before that.
func (f *finder) noteExemptions(block *ast.BlockStmt) {
	if len(block.List) == 0 {
		return
	}
	values, _ := endOf(block.List[len(block.List)-1])
	if len(values) == 0 || !f.makesError(values[len(values)-1]) || !f.isOwnError(values[len(values)-1]) {
		return
	}
	ast.Inspect(block, func(node ast.Node) bool {
		switch s := node.(type) {
		case *ast.FuncLit, *ast.ForStmt, *ast.RangeStmt:
			return false
		case *ast.BranchStmt:
			f.beforeRefusal[s] = s.Tok == token.CONTINUE
		case *ast.ReturnStmt:
			f.beforeRefusal[s] = len(s.Results) > 0 && f.info.Types[s.Results[len(s.Results)-1]].IsNil()
		}
		return true
	})
}

// branch adds the conditions of an if or a case, unless they only pass on an error.
func (f *finder) branch(decl ast.Decl, conditions []ast.Expr, body []ast.Stmt) {
	conditions = slices.DeleteFunc(alternatives(conditions...), f.testsError)
	if len(conditions) == 0 || len(body) == 0 {
		return
	}
	last := body[len(body)-1]
	values, leaves := endOf(last)
	refuses := len(values) > 0 && f.makesError(values[len(values)-1])
	words := wordsIn(conditions...)
	if refuses {
		words += " " + wordsIn(codeOf(values[len(values)-1])...)
	}
	off := alwaysFalse
	if f.beforeRefusal[last] {
		off, refuses = alwaysTrue, true
	}
	switch {
	case f.deletes(decl, body[0].Pos(), last.End()):
		f.add(deletion, alwaysTrue, conditions...)
	case !leaves && !refuses:
	case accessWords.MatchString(words):
		f.add(access, off, conditions...)
	case fenceWords.MatchString(words):
		f.add(fence, off, conditions...)
	case f.deletesAfter(decl, last):
		f.add(deletion, alwaysFalse, conditions...)
	case refuses:
		f.add(refusal, off, conditions...)
	}
}

// endOf returns what the last statement of a branch returns, or the new error that it assigns. It
// also reports whether the statement skips the code after the branch.
func endOf(last ast.Stmt) (values []ast.Expr, leaves bool) {
	switch s := last.(type) {
	case *ast.ReturnStmt:
		return s.Results, true
	case *ast.BranchStmt:
		return nil, true
	case *ast.AssignStmt:
		if call, ok := s.Rhs[len(s.Rhs)-1].(*ast.CallExpr); ok && slices.Contains([]string{"errorf", "new"}, calleeOf(call)) {
			return s.Rhs, false
		}
	}
	return nil, false
}

// call adds a call of a sync or a check that returns only an error.
func (f *finder) call(call *ast.CallExpr) {
	switch name := calleeOf(call); {
	case !types.Identical(f.info.TypeOf(call), errorType):
	case syncWords.MatchString(name):
		f.add(syncing, notCalled, call)
	case !checkWords.MatchString(name) && !f.checks[f.info.Uses[nameOf(call)]], slices.ContainsFunc(call.Args, f.isError):
	case accessWords.MatchString(name):
		f.add(access, alwaysNil, call)
	case fenceWords.MatchString(name):
		f.add(fence, alwaysNil, call)
	default:
		f.add(refusal, alwaysNil, call)
	}
}

// filter adds the condition with which slices.DeleteFunc exempts some things from a deletion.
func (f *finder) filter(decl ast.Decl, call *ast.CallExpr) {
	if types.ExprString(call.Fun) != "slices.DeleteFunc" || !f.deletesAfter(decl, call) {
		return
	}
	if exempts, ok := call.Args[1].(*ast.FuncLit); ok {
		if only, ok := exempts.Body.List[0].(*ast.ReturnStmt); ok && len(only.Results) == 1 {
			f.add(deletion, alwaysFalse, only.Results...)
		}
	}
}

func (f *finder) add(kind string, w wrapper, parts ...ast.Expr) {
	first, last := f.files.Position(parts[0].Pos()), f.files.Position(parts[len(parts)-1].End())
	g := &guard{pkg: f.pkg, file: first.Filename, lines: span{first.Line, last.Line + 1}, kind: kind, wrapper: w}
	var texts []string
	for _, e := range parts {
		texts = append(texts, types.ExprString(e))
		g.parts = append(g.parts, span{f.files.Position(e.Pos()).Offset, f.files.Position(e.End()).Offset})
	}
	g.text = strings.Join(texts, " || ")
	f.found = append(f.found, g)
}

var errorType = types.Universe.Lookup("error").Type()

func (f *finder) isError(e ast.Expr) bool {
	is, known := f.info.Types[e]
	return known && is.IsValue() && !is.IsNil() && types.AssignableTo(is.Type, errorType)
}

// testsError reports whether a condition depends on a failure, as err != nil and errors.Is do.
func (f *finder) testsError(condition ast.Expr) (found bool) {
	ast.Inspect(condition, func(node ast.Node) bool {
		if b, ok := node.(*ast.BinaryExpr); ok && b != condition && b.Op == token.EQL && f.info.Types[b.Y].IsNil() {
			return false // as in err == nil && n > limit
		}
		e, ok := node.(ast.Expr)
		found = found || ok && f.isError(e)
		return !found
	})
	return found
}

// makesError reports whether a result is a new or a well-known error. Methods do other work.
func (f *finder) makesError(result ast.Expr) bool {
	if !f.isError(result) || types.ExprString(result) == "err" {
		return false
	}
	if call, ok := result.(*ast.CallExpr); ok {
		if method, ok := call.Fun.(*ast.SelectorExpr); ok && f.info.Types[method.X].IsValue() {
			return f.isError(method.X) || slices.ContainsFunc(call.Args, f.isSentence)
		}
	}
	return true
}

// isOwnError reports whether an error is a variable or has a message, unlike that of further work.
func (f *finder) isOwnError(result ast.Expr) bool {
	call, ok := result.(*ast.CallExpr)
	return !ok || slices.ContainsFunc(call.Args, f.isSentence) && !slices.ContainsFunc(call.Args, f.isError)
}

func (f *finder) isSentence(e ast.Expr) bool {
	value := f.info.Types[e].Value
	return value != nil && strings.Contains(value.String(), " ")
}

// deletesAfter reports whether a function deletes something after a node, or is named so.
func (f *finder) deletesAfter(decl ast.Decl, node ast.Node) bool {
	fn, ok := decl.(*ast.FuncDecl)
	return ok && fn.Type.Results != nil && deletionWords.MatchString(wordsIn(fn.Name)) || f.deletes(decl, node.End(), decl.End())
}

// deletes reports whether a part of a declaration deletes something in a way that can fail, or
// builds a command for that. Entries of maps and slices don't count.
func (f *finder) deletes(decl ast.Decl, from, to token.Pos) bool {
	for node := range ast.Preorder(decl) {
		call, ok := node.(*ast.CallExpr)
		if ok && call.Pos() >= from && call.End() <= to && deletionWords.MatchString(calleeOf(call)) &&
			lasting.MatchString(f.info.TypeOf(call).String()) {
			return true
		}
	}
	return false
}

var lasting = regexp.MustCompile(`\b(error|Errno|Command)\)?$`)

// alternatives splits conditions at ||.
func alternatives(conditions ...ast.Expr) (all []ast.Expr) {
	for _, c := range conditions {
		if b, ok := c.(*ast.BinaryExpr); ok && b.Op == token.LOR {
			all = append(all, alternatives(b.X, b.Y)...)
		} else {
			all = append(all, c)
		}
	}
	return all
}

// codeOf returns the parts of an error that say its kind, without the values in its message.
func codeOf(err ast.Expr) []ast.Expr {
	if call, ok := err.(*ast.CallExpr); ok && len(call.Args) > 0 {
		return []ast.Expr{call.Fun, call.Args[0]}
	}
	return []ast.Expr{err}
}

// calleeOf returns the words in the name of the called function.
func calleeOf(call *ast.CallExpr) string { return wordsIn(nameOf(call)) }

// nameOf returns the name of the called function, which may be empty.
func nameOf(call *ast.CallExpr) *ast.Ident {
	switch callee := call.Fun.(type) {
	case *ast.SelectorExpr:
		return callee.Sel
	case *ast.Ident:
		return callee
	}
	return &ast.Ident{}
}

// wordsIn returns the words of all names in some expressions, in lower case.
func wordsIn(all ...ast.Expr) string {
	var words []string
	for _, e := range all {
		for node := range ast.Preorder(e) {
			if name, ok := node.(*ast.Ident); ok {
				words = append(words, word.FindAllString(name.Name, -1)...)
			}
		}
	}
	return strings.ReplaceAll(strings.ToLower(strings.Join(words, " ")), "term ctx", "ctx") // a context is no fence
}
