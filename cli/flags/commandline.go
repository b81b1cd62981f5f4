package flags

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/usage"
)

// Tidy returns a command line in the form that the library reads: the command, its flags by their
// full names, and then -- and the arguments. People also type `logs web -f`, `ps -aojson` and
// `--addr … ps`. The error reports the first flag that is unknown or has an invalid value.
//
// Words after -- are not flags. After the module of `run`, `update` and `dev`, words may be meant
// for the guest, so they stay as they are. Flags in shared may come before the command.
func Tidy(app *cli.App, shared []cli.Flag, args []string) ([]string, error) {
	if len(args) > 2 && (args[1] == "help" || args[1] == "h") {
		topic := slices.DeleteFunc(slices.Clone(args[2:]), func(word string) bool { return word == "help" || word == "" })
		args = slices.Concat(args[:1], topic, []string{"--help"})
	}
	args, err := commandFirst(app, shared, args)
	command, at := commandOf(app.Commands, args)
	if err != nil || command == nil || command.SkipFlagParsing {
		return args, err
	}
	t := &typedFlags{app: app, name: strings.Join(args[:at], " "), flags: slices.Concat(command.Flags, []cli.Flag{cli.HelpFlag})}
	t.environment()
	forGuest := slices.Contains([]string{"run", "update", "dev"}, args[1])
	var others []string
	for t.rest = args[at:]; len(t.rest) > 0; {
		word := t.next()
		switch {
		case word == "--":
			others, t.rest = append(others, t.rest...), nil
		case args[1] == "sql" && t.isComment(word):
			others = append(others, word)
		case isFlag(word):
			t.flag(word)
		case forGuest:
			others, t.rest = append([]string{word}, t.rest...), nil
		default:
			others = append(others, word)
		}
	}
	if t.wantsHelp() { // the library would take an argument for the topic
		return slices.Concat(args[:at], t.read), t.err
	}
	ignoreEmptyLists(command)
	if len(others) > 0 {
		t.read = append(t.read, "--")
	}
	return slices.Concat(args[:at], t.read, others), t.err
}

// ignoreEmptyLists makes a command ignore the empty variables of repeatable flags, which the
// library would read as one empty value. Flags for labels are the exception: their empty variables
// remove all labels.
func ignoreEmptyLists(c *cli.Command) {
	for _, f := range c.Flags {
		if name := f.Names()[0]; Repeatable(f) && os.Getenv(EnvName(name)) == "" && name != "constraint" && name != "on" {
			IgnoreVariable(f)
		}
	}
}

// dashes begin flags. Word processors and web pages turn -- into a longer one.
const dashes = "-–—"

// isFlag reports whether a word is a flag.
func isFlag(word string) bool {
	name := strings.TrimLeft(word, dashes)
	return word != name && (name != "" || strings.HasPrefix(word, "--"))
}

// isComment reports whether a word begins with an SQL comment, which looks like a flag.
func (t *typedFlags) isComment(word string) bool {
	text, dashed := strings.CutPrefix(word, "--")
	name, _, _ := strings.Cut(text, "=")
	return dashed && Find(t.flags, name) == nil && (strings.HasPrefix(text, " ") || strings.Contains(text, "\n"))
}

// commandFirst moves flags of the client commands, as in `wasmatrix --addr … module ls`, to after
// the command's name.
func commandFirst(app *cli.App, shared []cli.Flag, args []string) ([]string, error) {
	t := &typedFlags{app: app, name: app.Name, rest: args[1:], flags: slices.Concat(shared, app.Flags, []cli.Flag{cli.HelpFlag})}
	name, commands := []string{app.Name}, app.Commands
	for len(t.rest) > 0 && len(commands) > 0 {
		if t.rest[0] == "--" {
			if len(t.rest) == 1 || commandNamed(commands, t.rest[1]) == nil {
				break
			}
			t.next() // the library would run the command, but without Tidy's checks
		}
		if isFlag(t.rest[0]) {
			t.flag(t.next())
			continue
		}
		command := commandNamed(commands, t.rest[0])
		if command == nil {
			break
		}
		name, commands = append(name, t.next()), command.Subcommands
		t.name = strings.Join(name, " ")
	}
	if len(commands) == 0 {
		return slices.Concat(name, t.read, t.rest), t.err
	}
	ofClient := func(f string) bool { return !strings.HasPrefix(f, "--help") && !strings.HasPrefix(f, "--version") }
	if len(t.rest) == 0 && slices.ContainsFunc(t.read, ofClient) {
		t.reject("COMMAND is missing")
	}
	return slices.Concat(name, t.rest, t.read), t.err // the library reports the unknown command
}

// commandOf returns the command that a command line names, and the index of the first word after
// its name. It returns nil for an unknown command or a command group.
func commandOf(commands []*cli.Command, args []string) (command *cli.Command, at int) {
	for at = 1; at < len(args); at++ {
		next := commandNamed(commands, args[at])
		if next == nil {
			break
		}
		command, commands = next, next.Subcommands
	}
	if len(commands) > 0 {
		return nil, at
	}
	return command, at
}

// commandNamed returns the command with a name or an alias, or nil.
func commandNamed(commands []*cli.Command, name string) *cli.Command {
	return (&cli.Command{Subcommands: commands}).Command(name)
}

// typedFlags reads the flags of a command as people type them.
type typedFlags struct {
	app   *cli.App
	name  string // of the command, such as "wasmatrix node drain"
	flags []cli.Flag
	rest  []string // words that are still to be read
	read  []string // flags in the form --NAME or --NAME=VALUE
	err   error    // the first one
}

func (t *typedFlags) next() string {
	word := t.rest[0]
	t.rest = t.rest[1:]
	return word
}

func (t *typedFlags) reject(format string, args ...any) {
	if t.err == nil {
		t.err = &usage.Error{Command: t.name, Message: fmt.Sprintf(format, args...)}
	}
}

// wantsHelp reports whether the flags that were read ask for help. The last --help counts.
func (t *typedFlags) wantsHelp() bool {
	for _, word := range slices.Backward(t.read) {
		if name, value, _ := strings.Cut(word, "="); name == "--help" {
			return value != "false"
		}
	}
	return false
}

// flag reads a word such as --all, --output=json, -o, -aq or -ojson, and the next one if that is
// its value.
func (t *typedFlags) flag(word string) {
	letters := strings.TrimLeft(word, dashes)
	name, value, joined := strings.Cut(letters, "=")
	if f := Find(t.flags, name); f != nil {
		t.add(f, value, joined)
		return
	}
	if strings.HasPrefix(word, "--") || !t.combines(letters) {
		t.unknown(word, name)
		return
	}
	for letters != "" {
		f := Find(t.flags, letters[:1])
		if letters = letters[1:]; TakesValue(f) {
			t.add(f, strings.TrimPrefix(letters, "="), letters != "")
			return
		}
		t.add(f, "", false)
	}
}

// combines reports whether letters are short flags. One that takes a value ends them.
func (t *typedFlags) combines(letters string) bool {
	for n := range letters {
		f := Find(t.flags, letters[n:n+1])
		if f == nil || TakesValue(f) {
			return f != nil
		}
	}
	return true
}

func (t *typedFlags) unknown(word, name string) {
	if t.name == "wasmatrix dev" && OnlyForRun(t.app, name) {
		t.reject("%s is a flag of `wasmatrix run`, not of dev", word)
		return
	}
	var names []string
	for _, f := range t.flags {
		names = append(names, f.Names()[0])
	}
	if t.name == "wasmatrix secret set" { // the word may be the value
		t.reject("unknown flag; if the value begins with a dash, write -- before it")
		return
	}
	if t.name == "wasmatrix exec" { // the word may be a password
		t.reject("unknown flag; write -- before the arguments of the program")
		return
	}
	word, _, _ = strings.Cut(word, "=")
	if best := usage.Similar(name, names); best != "" {
		t.reject("unknown flag %s; did you mean --%s?", word, best)
		return
	}
	t.reject("unknown flag %s", word)
}

// add appends a flag to what was read.
func (t *typedFlags) add(f cli.Flag, value string, joined bool) {
	name := f.Names()[0]
	switch {
	case TakesValue(f) && !joined && len(t.rest) == 0:
		t.reject("--%s needs a value: %s", name, ValueName(f))
		return
	case TakesValue(f) && !joined:
		value = t.next()
	case !TakesValue(f) && !joined:
		t.read = append(t.read, "--"+name)
		return
	}
	clean, err := Readable(f, value)
	if err != nil {
		t.reject("--%s %q: %s", name, value, err)
	}
	t.read = append(t.read, "--"+name+"="+clean)
}

// environment checks the variables of the flags. The library then reads their clean form.
func (t *typedFlags) environment() {
	for _, f := range t.flags {
		doc, ok := f.(cli.DocGenerationFlag)
		if !ok || Repeatable(f) || len(doc.GetEnvVars()) == 0 {
			continue
		}
		variable := doc.GetEnvVars()[0]
		value := os.Getenv(variable)
		clean := unquoted(value)
		if clean != "" {
			var err error
			if clean, err = Readable(f, clean); err != nil {
				t.reject("%s=%q: %s", variable, value, err)
			}
		}
		if clean != value {
			_ = os.Setenv(variable, clean) // the name is valid
		}
	}
}

// OnlyForRun reports whether run has a flag that dev lacks.
func OnlyForRun(app *cli.App, name string) bool {
	return Find(app.Command("run").Flags, name) != nil && Find(app.Command("dev").Flags, name) == nil
}

// BeforeNames returns the command line with the flags before the names. It returns "" if a flag is
// invalid.
func BeforeNames(command *cli.Command, names string, words []string) string {
	t := &typedFlags{flags: command.Flags, rest: words}
	for len(t.rest) > 0 && t.rest[0] != "--" && isFlag(t.rest[0]) {
		t.flag(t.next())
	}
	if t.err != nil {
		return ""
	}
	line := slices.Concat([]string{"wasmatrix", command.Name}, t.read, []string{strings.TrimSpace(names)})
	if len(t.rest) > 0 && t.rest[0] != "--" {
		line = append(line, "--")
	}
	return ": `" + strings.Join(append(line, t.rest...), " ") + "`"
}

// typedWords is where the app has its command line, in the form that Tidy returns.
const typedWords = "typed"

// KeepTyped stores the result of [Tidy] for [IsTyped].
func KeepTyped(app *cli.App, args []string) { app.Metadata = map[string]any{typedWords: args} }

// IsTyped reports whether a flag is part of the command line.
func IsTyped(app *cli.App, flag string) bool {
	words, _ := app.Metadata[typedWords].([]string)
	for _, word := range words[min(2, len(words)):] {
		if !isFlag(word) || word == "--" {
			return false
		}
		if name, _, _ := strings.Cut(word, "="); name == "--"+flag {
			return true
		}
	}
	return false
}
