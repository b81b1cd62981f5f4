package dockerfile

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// maxScripts is how many scripts may start each other.
const maxScripts = 8

var (
	// wrappers start the rest of their arguments, after options and this number of operands.
	wrappers = map[string]int{
		"exec": 0, "env": 0, "tini": 0, "tini-static": 0, "dumb-init": 0, "catatonit": 0, "gosu": 1, "su-exec": 1,
	}
	shells = strings.Fields("sh bash ash dash")
	// supervisors have arguments of their own, and start programs in ways that we don't follow.
	supervisors = append(
		strings.Fields("init s6-svscan supervisord runsvdir litestream litefs su runuser setpriv chroot eval make"),
		shells...)
	// harmless commands leave nothing behind that the program lacks without them.
	harmless = strings.Fields("[ : chmod chown echo exit mkdir printf set test true umask")

	shebang    = regexp.MustCompile(`^#!.*\b(ba|a|da)?sh\b`)
	scriptName = regexp.MustCompile(`\.sh$|entrypoint[^/.]*$`)
	inlineFlag = regexp.MustCompile(`^-[a-z]*c[a-z]*$`)
)

// start sets the command of an image, with its variables and its directory.
func (s *stage) start(image *Image) {
	c := call{args: slices.Concat(s.entrypoint, s.cmd), dir: s.workdir, env: s.env}
	for depth := 0; len(c.args) > 0; depth++ {
		c = unwrap(c)
		name, script, params := s.scriptOf(c)
		if name == "" {
			image.Program, image.Args = c.args[0], c.args[1:]
			if strings.Contains(image.Program, "/") {
				image.Program = absolute(c.dir, image.Program)
			}
			break
		}
		last, ok := s.lastCall(name, script, c, params)
		if !ok || depth == maxScripts {
			s.notef("can't follow %s: read what it does, and check the arguments and variables", name)
			image.Args = params
			break
		}
		c = last
	}
	image.Env, image.Workdir = maps.Clone(c.env), c.dir
	for _, name := range slices.Sorted(maps.Keys(c.env)) {
		if Known(c.env[name]) {
			continue
		}
		s.notef("the variable %s gets its value when the container starts: check it", name)
		if image.Env[name] = s.env[name]; s.env[name] == "" || !Known(s.env[name]) {
			delete(image.Env, name)
		}
	}
}

// unwrap returns the command that wrappers such as tini start.
func unwrap(c call) call {
	operands, ok := wrappers[path.Base(c.args[0])]
	if !ok {
		return c
	}
	env := maps.Clone(c.env)
	for n, arg := range c.args[1:] {
		switch name, value, assigns := strings.Cut(arg, "="); {
		case strings.HasPrefix(arg, "-"):
		case assigns:
			env[name] = value
		case operands > 0:
			operands--
		default:
			c.args, c.env = c.args[n+1:], env
			return unwrap(c)
		}
	}
	return c
}

// inlineScript splits a command such as sh -c SCRIPT NAME PARAMS.
func inlineScript(args []string) (script string, params []string, ok bool) {
	if len(args) < 3 || !slices.Contains(shells, path.Base(args[0])) || !inlineFlag.MatchString(args[1]) {
		return "", nil, false
	}
	return args[2], args[min(4, len(args)):], true
}

// scriptOf returns the script that a command runs. The name is "" for a program, and the script is
// "" if the project lacks it.
func (s *stage) scriptOf(c call) (name, script string, params []string) {
	if script, params, ok := inlineScript(c.args); ok {
		return "the command `" + strings.Join(strings.Fields(script), " ") + "`", script, params
	}
	args := c.args
	byShell := len(args) > 1 && slices.Contains(shells, path.Base(args[0])) && !strings.HasPrefix(args[1], "-")
	if byShell {
		args = args[1:]
	}
	for _, dir := range slices.Concat([]string{c.dir}, strings.Split(c.env["PATH"], ":"), programDirectories) {
		source := s.source(absolute(dir, args[0]))
		if text, err := readText(s.project, source); err == nil && (byShell || shebang.MatchString(text)) {
			return source, text, args[1:]
		}
	}
	switch {
	case byShell, scriptName.MatchString(args[0]):
		return args[0], "", args[1:]
	case slices.Contains(supervisors, path.Base(args[0])):
		return "the command `" + strings.Join(args, " ") + "`", "", nil
	}
	return "", "", nil
}

// lastCall returns the command with which a script ends, and reports whether that is certain.
func (s *stage) lastCall(name, script string, from call, params []string) (call, bool) {
	calls, err := callsOf(script, from, params)
	if err != nil || len(calls) == 0 {
		return call{}, false
	}
	last := unwrap(calls[len(calls)-1])
	_, wraps := wrappers[last.args[0]]
	isFunction := strings.Contains(script, last.args[0]+"()") || strings.Contains(script, last.args[0]+" ()")
	waits := slices.Contains([]string{"wait", "sleep", "tail"}, last.args[0])
	if last.conditional || !Known(last.args...) || !Known(last.dir) || wraps || isFunction || waits ||
		slices.Contains(harmless, last.args[0]) {
		return call{}, false
	}
	var others []string
	for _, c := range calls[:len(calls)-1] {
		if c = unwrap(c); c.args[0] == "mkdir" {
			s.apply(c)
		} else if !slices.Contains(harmless, c.args[0]) {
			others = append(others, "`"+strings.ReplaceAll(strings.Join(c.args, " "), Unknown, "…")+"`")
		}
	}
	if others != nil {
		s.notef("%s has further commands, which are left out: %.200s", name, strings.Join(others, ", "))
	}
	return last, true
}
