package dockerfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"

	"github.com/wasmatrix/wasmatrix/builder/compose"
)

// Unknown stands for text that only a real run would tell, such as the output of a command.
const Unknown = compose.Unknown

// Known reports whether no word depends on what only a real build or run would tell.
func Known(words ...string) bool { return !strings.Contains(strings.Join(words, ""), Unknown) }

// Command is a program that a script starts.
type Command struct {
	Args []string
	Dir  string
	Env  map[string]string
	// Beside says that it runs in the background, reads a pipe, or prints a value or settings.
	Beside bool
	// Missing is the file whose absence makes it run, as on the first start, or "". Among several,
	// it is the one that the command names, or [Unknown].
	Missing string

	background   bool
	unprivileged bool
}

// String returns the command for a note. It never cuts a word, so callers can find secrets in it.
func (c Command) String() string {
	const most = 100
	line := ""
	for word := range strings.FieldsSeq(strings.ReplaceAll(strings.Join(c.Args, " "), Unknown, "…")) {
		if len(line)+len(word) > most {
			break
		}
		line += word + " "
	}
	return "`" + strings.TrimSpace(line) + "`"
}

// shell evaluates scripts against the files of a stage.
type shell struct {
	*tree
	budget

	// step gets the commands of a build, while the tree is as they see it. It is nil at run time.
	step     func(Command)
	commands []Command
	scopes   []*scope
	created  []string // missing files that recorded commands name, and so probably create
	output   lastLine
	spelling spelling
}

var (
	// pureBuiltins change only the interpreter's state. The others would look at the real host.
	pureBuiltins = strings.Fields(
		": [ break continue echo exec exit false getopts popd printf read return shift test true unset")
	// privateFile matches the files whose variables must not get into an app file.
	privateFile  = regexp.MustCompile(`(?i)(^|\.)env(rc)?($|[._-])|secret|credential|\.local`)
	settingsName = regexp.MustCompile(`\.([cm]?js|json|ya?ml|toml|ini|conf|env)$`)
	shellOptions = regexp.MustCompile(`^[-+][A-Za-z]+$`)
	wideFormat   = regexp.MustCompile(`%\D?\d{3}`)
)

// evaluate runs a command, and returns an error if it fails or exceeds the limits.
func (s *shell) evaluate(c Command) (err error) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	defer time.AfterFunc(maxTime, func() { cancel(errTooLong) }).Stop()
	defer func() { // the interpreter panics if a script asks who owns a file
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the interpreter failed: %v", cause)
		}
	}()
	s.budget = budget{stop: cancel}
	err = s.start(ctx, c, &s.output)
	if _, exits := errors.AsType[interp.ExitStatus](err); exits && s.output != "" {
		err = fmt.Errorf("it fails with %q", strings.Trim(Command{Args: []string{string(s.output)}}.String(), "`"))
	}
	return cmp.Or(context.Cause(ctx), err)
}

// interpret runs a script with a name and its parameters, as the child of a command.
func (s *shell) interpret(ctx context.Context, from Command, script string, args []string, out io.Writer) error {
	file, err := s.parse(script)
	if err != nil {
		return err
	}
	file.Name = args[0]
	// The interpreter creates real pipes in TMPDIR, which it reads once. No directory has this name.
	env := &environment{vars: variables{"TMPDIR": "/\x00"}, unprivileged: from.unprivileged}
	runner, err := interp.New(
		interp.Env(env), interp.StdIO(nil, out, &s.output), interp.Params(append([]string{"--"}, args[1:]...)...),
		func(r *interp.Runner) error { r.Dir = from.Dir; return nil },
		interp.CallHandler(s.call), interp.OpenHandler(s.open), interp.StatHandler(s.stat), interp.ReadDirHandler2(s.readDir),
		interp.AccessHandler(func(ctx context.Context, name string, _ interp.AccessMode) error {
			_, err := s.stat(ctx, name, true)
			return err
		}),
		interp.ExecHandlers(func(interp.ExecHandlerFunc) interp.ExecHandlerFunc {
			return func(ctx context.Context, args []string) error {
				h, c := interp.HandlerCtx(ctx), from
				c.Args, c.Dir, c.Env = args, h.Dir, exported(h.Env)
				if file, ok := h.Stdout.(*device); ok && file.isSettings {
					c.Beside = true
				}
				return s.start(ctx, c, h.Stdout)
			}
		}))
	if err != nil {
		return err
	}
	runner.Reset()
	env.vars = from.Env
	return runner.Run(ctx, file)
}

// call replaces the builtins that would reach the host, or run code without our limits.
func (s *shell) call(ctx context.Context, args []string) ([]string, error) {
	h := interp.HandlerCtx(ctx)
	if err := s.spend(h.Env, args...); err != nil {
		return nil, err
	}
	for len(args) > 1 && (args[0] == "command" || args[0] == "builtin") && !strings.HasPrefix(args[1], "-") {
		args = args[1:]
	}
	switch name, last := args[0], args[len(args)-1]; {
	case name == "eval":
		return s.evalOf(strings.Join(args[1:], " "))
	case (name == "." || name == "source") && len(args) > 1:
		script, err := s.read(absolute(h.Dir, args[1]))
		if err == nil && !privateFile.MatchString(path.Base(args[1])) {
			return s.evalOf("sourced() {\n:\n" + script + "\n}\nsourced \"$@\"")
		}
		s.record(Command{Args: args, Dir: h.Dir, Beside: true})
	case name == "cd", name == "pushd":
		s.entered = absolute(h.Dir, last)
		return slices.Compact([]string{name, last}), nil
	case name == "set":
		return withKnownOptions(args), nil
	case name == "echo" && s.step != nil:
		return s.echoOf(args), nil
	case name == "cat" && len(args) == 1 && h.Stdin != nil && s.step != nil: // a here-document
		text, err := io.ReadAll(io.LimitReader(h.Stdin, maxScript+1))
		return []string{"printf", "%s", string(text)}, err
	case name == "pwd":
		return []string{"echo", h.Dir}, nil
	case name == "command", name == "type":
		return []string{"echo", last}, nil
	case name == "printf" && slices.ContainsFunc(args, wideFormat.MatchString):
		return []string{"echo", Unknown}, nil
	case name == "wait":
		s.wait()
	case !interp.IsBuiltin(name), slices.Contains(pureBuiltins, name):
		return args, nil
	}
	return []string{":"}, nil
}

// withKnownOptions drops the options of set that don't matter here. The interpreter refuses some.
func withKnownOptions(args []string) []string {
	known := []string{"set"}
	for args = args[1:]; len(args) > 0 && shellOptions.MatchString(args[0]); args = args[1:] {
		sign, letters := args[0][:1], args[0][1:]
		if strings.HasSuffix(letters, "o") && len(args) > 1 {
			args = args[1:]
			letters += map[string]string{"allexport": "a", "errexit": "e", "nounset": "u"}[args[0]]
		}
		for _, letter := range letters {
			if strings.ContainsRune("aefu", letter) {
				known = append(known, sign+string(letter))
			}
		}
	}
	return append(known, args...)
}

func (s *shell) evalOf(script string) ([]string, error) {
	file, err := s.parse(script)
	if err != nil {
		return nil, err
	}
	var text strings.Builder
	err = syntax.NewPrinter().Print(&text, file)
	return []string{"eval", text.String()}, err
}

// wait makes the only command in the background the last one, as in `server & wait`.
func (s *shell) wait() {
	inBackground := func(c Command) bool { return c.background }
	if at := slices.IndexFunc(s.commands, inBackground); at >= 0 && !slices.ContainsFunc(s.commands[at+1:], inBackground) {
		c := s.commands[at]
		c.Beside, c.background = false, false
		s.commands = append(slices.Delete(s.commands, at, at+1), c)
	}
}

func (s *shell) record(c Command) {
	missing := []string{c.Missing}
	for _, open := range s.scopes {
		c.background = c.background || open.kind == inBackground
		c.Beside = c.Beside || open.kind != inBranch
		missing = append(missing, open.missing...)
	}
	c.Missing = cmp.Or(missing...)
	if slices.ContainsFunc(missing, func(name string) bool { return name != "" && name != c.Missing }) {
		c.Missing = Unknown
	}
	for _, arg := range c.Args[1:] {
		if name := pathIn(c.Dir, arg); slices.Contains(missing, name) {
			c.Missing = name
		}
	}
	if slices.ContainsFunc(c.Args, func(arg string) bool { return pathIn(c.Dir, arg) == c.Missing }) {
		s.created = append(s.created, c.Missing)
	}
	if s.step != nil {
		s.step(c)
	} else {
		s.commands = append(s.commands, c)
	}
}

// open gives a script no content of any file, because that may be secret.
func (s *shell) open(ctx context.Context, name string, flag int, _ os.FileMode) (io.ReadWriteCloser, error) {
	h := interp.HandlerCtx(ctx)
	if kind, ok := strings.CutPrefix(name, statementDevice); ok {
		return s.enter(kind), s.spend(h.Env)
	}
	file := &device{Reader: strings.NewReader(Unknown), Writer: io.Discard}
	if name == "" || strings.HasPrefix(name, "/dev/") || strings.HasPrefix(name, "/proc/") {
		file.Reader = strings.NewReader("")
	} else if flag != os.O_RDONLY {
		s.create(file, absolute(h.Dir, name), flag&os.O_APPEND != 0)
	}
	return file, s.spend(h.Env) // a statement may have only a redirection
}

func (s *shell) stat(_ context.Context, name string, _ bool) (fs.FileInfo, error) {
	if info, ok := s.info(name); ok && name != "" {
		return info, nil
	}
	if slices.Contains(s.created, name) {
		return fileInfo{name: path.Base(name)}, nil
	}
	if len(s.scopes) > 0 {
		open := s.scopes[len(s.scopes)-1]
		open.missing = append(open.missing, cmp.Or(name, Unknown))
	}
	return nil, fs.ErrNotExist
}

// readDir finds nothing during a build, so dist/* doesn't stand for the files of an earlier one.
func (s *shell) readDir(_ context.Context, dir string) (entries []fs.DirEntry, _ error) {
	if s.step != nil {
		return nil, nil
	}
	names := s.glob(path.Join(dir, "*"))
	for _, name := range names {
		if info, ok := s.info(name); ok {
			entries = append(entries, fs.FileInfoToDirEntry(info))
		}
	}
	return entries, s.spend(variables{}, names...)
}

// device is an open file of a script.
type device struct {
	io.Reader
	io.Writer

	isSettings bool
	closed     func()
}

func (d *device) Close() error {
	if d.closed != nil {
		d.closed()
	}
	return nil
}

// lastLine keeps the last message of a script, which usually says why it fails.
type lastLine string

func (l *lastLine) Write(text []byte) (int, error) {
	if line := strings.TrimSpace(string(text)); line != "" {
		if strings.HasSuffix(string(*l), " ") {
			line = string(*l) + line
		}
		*l = lastLine(line[:min(len(line), 200)])
	} else if string(text) == " " { // echo writes word by word
		*l += " "
	}
	return len(text), nil
}

// variables are exported variables. They implement [expand.Environ].
type variables map[string]string

func (v variables) Get(name string) expand.Variable {
	value, ok := v[name]
	if !ok && strings.HasPrefix(name, "HOME ") { // ~user
		return expand.Variable{Set: true, Kind: expand.String, Str: Unknown}
	} else if !ok {
		return expand.Variable{}
	}
	return expand.Variable{Set: true, Exported: true, Kind: expand.String, Str: value}
}

func (v variables) Each(yield func(string, expand.Variable) bool) {
	for name := range v {
		if !yield(name, v.Get(name)) {
			return
		}
	}
}

// valueOf returns the value of an expression such as ${NAME:-DEFAULT} in an instruction.
func (v variables) valueOf(expression string) string {
	w, err := syntax.NewParser().Document(strings.NewReader(expression))
	if err != nil || len(expression) > 256 {
		return Unknown
	}
	confine(w)
	value, err := expand.Literal(&expand.Config{Env: v}, w)
	if err != nil {
		return Unknown
	}
	return value
}

// environment adds the variables that the interpreter would otherwise take from the host.
type environment struct {
	vars         variables
	unprivileged bool
}

func (e *environment) Get(name string) expand.Variable {
	id := userID(e.unprivileged)
	value, ok := variables{"HOME": "/root", "UID": id, "EUID": id, "GID": id, "HOSTNAME": Unknown, unknownVariable: Unknown}[name]
	if own := e.vars.Get(name); own.IsSet() || !ok {
		return own
	}
	return expand.Variable{Set: true, Kind: expand.String, Str: value}
}

func (e *environment) Each(yield func(string, expand.Variable) bool) { e.vars.Each(yield) }

func userID(unprivileged bool) string {
	if unprivileged {
		return "1000"
	}
	return "0"
}

func exported(env expand.Environ) map[string]string {
	all := maps.Collect(env.Each) // later entries win
	values := map[string]string{}
	for name, v := range all {
		if v.Exported && v.IsSet() && name != "PWD" {
			values[name] = v.String()
		}
	}
	return values
}

// pathIn returns the file that an argument may name.
func pathIn(dir, arg string) string { return absolute(dir, arg[strings.LastIndex(arg, "=")+1:]) }

func absolute(dir, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(dir, name)
}
