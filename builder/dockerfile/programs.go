package dockerfile

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/interp"
)

var (
	// wrappers start the rest of their arguments, after options and this number of operands.
	wrappers = map[string]int{
		"env": 0, "cross-env": 0, "tini": 0, "tini-static": 0, "dumb-init": 0, "catatonit": 0, "nice": 0, "nohup": 0,
		"setpriv": 0, "runuser": 0, "sudo": 0, "gosu": 1, "su-exec": 1, "s6-setuidgid": 1, "chroot": 1, "timeout": 1,
	}
	changesUser = regexp.MustCompile(`su|user|priv|uid|chroot`)
	shells      = strings.Fields("sh bash ash dash")
	// harmless programs leave nothing behind that a guest lacks. Users, owners and modes mean nothing
	// there.
	harmless = strings.Fields(`addgroup adduser awk cat chgrp chmod chown cut date delgroup deluser df du getent groupadd groupdel
		groupmod head hostname ls nproc sed seq setcap sleep sort stat sync tail tr update-ca-certificates
		useradd userdel usermod wc dos2unix env grep`)

	shebang    = regexp.MustCompile(`^#!.*\b(ba|a|da)?sh\b`)
	inlineFlag = regexp.MustCompile(`^-[a-z]*c[a-z]*$`)
)

// start stands in for a program. It follows scripts and make, and records what it doesn't know.
func (s *shell) start(ctx context.Context, c Command, out io.Writer) error {
	c = unwrap(c)
	name := path.Base(c.Args[0])
	if at := slices.IndexFunc(c.Args[:len(c.Args)-1], inlineFlag.MatchString); at > 0 && name == "su" {
		c.unprivileged = true
		return s.interpret(ctx, c, c.Args[at+1], []string{"sh"}, out)
	}
	if script, args, ok := s.scriptOf(c); ok {
		return s.interpret(ctx, c, script, args, out)
	}
	s.noteProgram(c)
	if name == "make" && s.make(ctx, c) {
		return nil
	}
	if name == "tail" && slices.Contains(c.Args, "-f") || name == "sleep" && slices.Contains(c.Args, "infinity") {
		s.wait()
	}
	answer, ok := answerOf(c)
	switch {
	case ok && answer == "":
		return interp.ExitStatus(1)
	case ok:
	case s.apply(c), slices.Contains(harmless, name),
		name == "find" && (slices.Contains(c.Args, "chown") || slices.Contains(c.Args, "chmod")):
		answer = Unknown
	default:
		s.record(c)
		_, err := io.WriteString(out, Unknown)
		return err
	}
	_, err := fmt.Fprintln(out, answer)
	return err
}

// unwrap returns the command that wrappers such as tini start.
func unwrap(c Command) Command {
	name := path.Base(c.Args[0])
	operands, ok := wrappers[name]
	if !ok {
		return c
	}
	env := map[string]string{}
	maps.Copy(env, c.Env)
	for n, arg := range c.Args[1:] {
		switch variable, value, assigns := strings.Cut(arg, "="); {
		case strings.HasPrefix(arg, "-"), slices.Contains(strings.Fields("-n -u --user --reuid --regid --groups"), c.Args[n]):
		case assigns:
			env[variable] = value
		case operands > 0:
			operands--
		default:
			c.Args, c.Env, c.unprivileged = c.Args[n+1:], env, c.unprivileged || changesUser.MatchString(name)
			return unwrap(c)
		}
	}
	return c
}

// scriptOf returns the shell script that a command runs, and its arguments from $0 on.
func (s *shell) scriptOf(c Command) (script string, args []string, ok bool) {
	args = c.Args
	byShell := slices.Contains(shells, path.Base(args[0]))
	if byShell {
		for args = args[1:]; len(args) > 1 && (strings.HasPrefix(args[0], "-") || args[0] == "pipefail"); args = args[1:] {
			if inlineFlag.MatchString(args[0]) {
				return args[1], append([]string{"sh"}, args[min(3, len(args)):]...), true
			}
		}
	}
	if len(args) == 0 {
		return "", nil, false
	}
	for _, dir := range slices.Concat([]string{c.Dir}, strings.Split(c.Env["PATH"], ":"), programDirectories) {
		name := absolute(absolute(c.Dir, dir), args[0])
		text, err := s.read(name)
		isScript := byShell || shebang.MatchString(text) || path.Ext(name) == ".sh" && !strings.HasPrefix(text, "#!")
		if err == nil && isScript && !strings.Contains(name, "/node_modules/") {
			return text, append([]string{name}, args[1:]...), true
		}
	}
	return "", nil, false
}

// answerOf returns the output of the programs with which scripts look around. It is "" if they
// fail.
func answerOf(c Command) (answer string, ok bool) {
	switch name, last := path.Base(c.Args[0]), c.Args[len(c.Args)-1]; {
	case name == "id" && (last == "-u" || last == "-g"):
		return userID(c.unprivileged), true
	case name == "whoami" && !c.unprivileged:
		return "root", true
	case name == "id", name == "whoami":
		return Unknown, true
	case name == "printenv" && len(c.Args) == 2:
		return c.Env[last], true
	case name == "dirname":
		return path.Dir(last), true
	case name == "basename" && len(c.Args) == 2:
		return path.Base(last), true
	case name == "realpath", name == "readlink":
		return absolute(c.Dir, last), true
	case (name == "node" || name == "npm") && len(c.Args) == 2 && (last == "-v" || last == "--version"):
		return map[string]string{"node": "v24.0.0", "npm": "11.0.0"}[name], true
	case name == "which":
		return last, true
	case name == "uname" && last == "-m":
		return "x86_64", true
	case name == "uname":
		return "Linux", true
	}
	return "", false
}

// apply makes the changes of a command, and reports whether it is one of the usual ones for files.
func (t *tree) apply(c Command) bool {
	command, operands := path.Base(c.Args[0]), operandsOf(c.Args[1:], "-m -o -g")
	inPlace := slices.ContainsFunc(c.Args, func(arg string) bool { return strings.HasPrefix(arg, "-i") })
	if command == "install" && slices.Contains(c.Args, "-d") {
		command = "mkdir"
	}
	for n, operand := range operands {
		name := absolute(c.Dir, operand)
		switch command {
		case "mkdir":
			t.mkdir(name)
		case "rm", "rmdir":
			t.remove(name)
		case "touch", "tee":
			if _, exists := t.info(name); !exists {
				t.write(name)
			}
		case "sed":
			if info, exists := t.info(name); inPlace && exists && !info.IsDir() {
				t.write(name)
			}
		case "cp", "mv", "ln", "install":
			if n < len(operands)-1 {
				t.copy(command, name, absolute(c.Dir, operands[len(operands)-1]), path.Base(operand) == ".")
			}
		default:
			return false
		}
	}
	return len(operands) > 0
}

func (t *tree) copy(command, pattern, destination string, isContent bool) {
	if t.takeZone(pattern, destination) {
		return
	}
	if path.Base(pattern) == "*" {
		pattern, isContent = path.Dir(pattern), true
	}
	names := t.glob(pattern)
	if t.built && BuildOutput.MatchString(pattern) { // the next build has other files
		names = []string{pattern}
	}
	for _, name := range names {
		target := destination
		inBuild := path.Ext(name) != "" && path.Ext(target) == "" && BuildOutput.MatchString(t.Locate(target))
		if (t.isDir(target) || inBuild) && !isContent {
			target = path.Join(target, path.Base(name))
		}
		if info, exists := t.info(name); command == "ln" && path.Ext(name) == "" && (!exists || info.IsDir()) && t.source(name) == "" {
			t.mkdir(target) // a link to a volume
			continue
		}
		isMissing := !t.Has(name)
		t.place(t, name, target)
		if last := len(t.Files) - 1; command == "ln" && isMissing && t.Files[last].Path == target {
			t.Files[last].linksTo = name
		}
		if command == "mv" {
			t.remove(name)
		}
	}
}

// operandsOf returns the arguments other than options. withValue lists the options that take one.
func operandsOf(args []string, withValue string) (operands []string) {
	for n, arg := range args {
		if !strings.HasPrefix(arg, "-") && (n == 0 || !slices.Contains(strings.Fields(withValue), args[n-1])) {
			operands = append(operands, arg)
		}
	}
	return operands
}

// cutOption returns the value of the last option with one of some names, and the other arguments.
func cutOption(args []string, names string) (value string, rest []string) {
	for n := 0; n < len(args); n++ {
		switch name, joined, ok := strings.Cut(args[n], "="); {
		case !slices.Contains(strings.Fields(names), name):
			rest = append(rest, args[n])
		case ok:
			value = joined
		case n+1 < len(args):
			n++
			value = args[n]
		}
	}
	return value, rest
}
