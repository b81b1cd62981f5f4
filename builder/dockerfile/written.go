package dockerfile

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// A Dockerfile may spell out a file, such as default settings or an entrypoint. Its text is kept
// only if it is certain. Variables may be secret or belong to the base image, and conditions and
// the output of programs are guesses.

var (
	debianImage = regexp.MustCompile(`(^|/)(debian|ubuntu|golang|node|python)([:@]|$)`)
	// leavesText has the programs that change no file which they name, or whose changes are followed.
	leavesText = strings.Fields("cat chgrp chmod chown cp install ln ls mv rm")
)

// spelling says how far the text can be trusted that the scripts of a RUN instruction write.
type spelling struct {
	isDash      bool // its echo replaces escapes
	isUncertain bool
	scripts     int
}

// check looks at a script before it runs.
func (sp *spelling) check(script *syntax.File, text string) {
	sp.scripts++
	sp.isDash = sp.isDash && sp.scripts == 1 && !strings.HasPrefix(text, "#!")
	for node := range syntax.Preorder(script) {
		switch n := node.(type) {
		case *syntax.ParamExp, *syntax.CmdSubst, *syntax.IfClause, *syntax.WhileClause:
			sp.isUncertain = true
		case *syntax.BinaryCmd:
			sp.isUncertain = sp.isUncertain || n.Op != syntax.AndStmt
		case *syntax.CallExpr:
			expands := slices.ContainsFunc(n.Args, func(w *syntax.Word) bool { return strings.ContainsAny(w.Lit(), "*?{~") })
			sp.isUncertain = sp.isUncertain || expands
		}
	}
}

// echoOf returns the command that prints what an echo would. Shells differ in their escapes.
func (s *shell) echoOf(args []string) []string {
	text, isDash := strings.Join(args[1:], " "), s.spelling.isDash
	hasOption := strings.HasPrefix(text, "-e ")
	switch {
	case isDash && hasOption, strings.Contains(strings.ReplaceAll(text, `\n`, ""), `\`):
	case isDash:
		return slices.Insert(args, 1, "-e")
	case hasOption, !strings.Contains(text, `\n`):
		return args
	}
	return []string{"echo", Unknown}
}

// create notes that a script writes a file. During a build, it keeps the text.
func (s *shell) create(file *device, name string, appends bool) {
	var text strings.Builder
	if appends {
		text.WriteString(cmp.Or(s.textOf(name), Unknown)) // the base image may have the file
	}
	s.write(name)
	if s.step == nil {
		file.isSettings = settingsName.MatchString(name)
		return
	}
	file.Writer = &text
	file.closed = func() {
		if s.Has(name) && !s.spelling.isUncertain {
			s.writeText(name, text.String())
		}
	}
}

// noteProgram forgets the texts that a program may change. Its output, or that of make's recipes,
// makes the rest uncertain.
func (s *shell) noteProgram(c Command) {
	name := path.Base(c.Args[0])
	if _, isGuessed := answerOf(c); isGuessed || name == "make" {
		s.spelling.isUncertain = true
	}
	if s.step != nil && !slices.Contains(leavesText, name) {
		s.forgetTexts(func(file string) bool {
			return slices.ContainsFunc(c.Args[1:], func(arg string) bool { return pathIn(c.Dir, arg) == file })
		})
	}
}

// document returns the text that COPY copies, and reports whether that is one here-document without
// variables.
func (i *instruction) document() (text string, ok bool) {
	words, _ := i.list()
	if len(words) != 2 || len(i.documents) == 0 || !hereDocument.MatchString(words[0]) {
		return "", false
	}
	for _, line := range i.documents[:len(i.documents)-1] {
		if strings.HasPrefix(words[0], "<<-") {
			line = strings.TrimLeft(line, "\t")
		}
		text += line + "\n"
	}
	return text, strings.ContainsAny(words[0], `"'`) || !strings.ContainsAny(text, `$\`)
}

// writeText is like write, and notes the content if the project doesn't have the file.
func (t *tree) writeText(name, text string) {
	if t.source(name) != "" || !Known(text) || len(text) > maxScript {
		t.write(name)
		return
	}
	t.add(File{Path: name, Made: name, Text: text})
}

func (t *tree) textOf(name string) string {
	for _, f := range slices.Backward(t.Files) {
		if f.Path == name {
			return f.Text
		}
	}
	return ""
}

func (t *tree) forgetTexts(mayChange func(name string) bool) {
	for n, f := range t.Files {
		if f.Text != "" && mayChange(f.Path) {
			t.Files[n].Text = ""
		}
	}
}
