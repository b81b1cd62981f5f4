package completion

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/destination"
	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/cli/upload"
)

// Propose prints the completions of the last argument. The arguments are the words of a
// command line up to the cursor.
func Propose(c *cli.Context) error {
	words := c.Args().Slice()
	if len(words) == 0 {
		words = []string{""}
	}
	return (&completer{app: c.App}).propose(append([]string{c.App.Name}, words...)).print(c.App.Writer)
}

// completer suggests completions for a command line. It derives them from the command tree, so that
// new commands and flags need no extra code: the placeholder of a value, such as FILE or NODE,
// determines what to suggest. Names and ids come from the node that the command itself would
// contact.
type completer struct {
	app *cli.App
}

// proposal is one suggested word.
type proposal struct {
	word string
	help string
}

// proposals are suggested words, with instructions for the shell.
type proposals struct {
	words []proposal
	files string // also complete file names: "wasm" or "any" for files, "dirs" for directories
	glued bool   // don't add a space after the word, since it is incomplete
}

// propose completes the last word of a command line. The first word is the program's name.
func (c *completer) propose(words []string) proposals {
	line := c.read(words[1 : len(words)-1])
	current := words[len(words)-1]
	name, value, joined := strings.Cut(current, "=")
	var p proposals
	switch {
	case line.ended:
		p = proposals{files: "any"} // an argument of the guest
	case line.pending != nil:
		p = c.flagValue(line, line.pending, current)
	case joined && strings.HasPrefix(name, "-"):
		if f := line.flag(name); f != nil {
			p = c.flagValue(line, f, value)
		}
		for n := range p.words {
			p.words[n].word = name + "=" + p.words[n].word
		}
	case strings.HasPrefix(current, "-"):
		p = line.flags()
	case len(line.commands) > 0:
		p = line.subcommands()
	case line.command != nil:
		p = c.argument(line, current)
	}
	p.words = slices.DeleteFunc(p.words, func(w proposal) bool { return !strings.HasPrefix(w.word, current) })
	return p
}

// line is a parsed, incomplete command line.
type line struct {
	commands []*cli.Command    // the commands that may come next
	command  *cli.Command      // the last command so far; nil if there is none
	given    map[string]string // flags with their values
	args     []string
	pending  cli.Flag // the next word is the value of this flag
	ended    bool     // after --, which ends the flags
}

func (c *completer) read(words []string) *line {
	l := &line{commands: c.app.Commands, given: map[string]string{}}
	for _, word := range words {
		name, value, joined := strings.Cut(word, "=")
		switch {
		case l.pending != nil:
			l.given[l.pending.Names()[0]] = word
			l.pending = nil
		case l.ended:
			l.args = append(l.args, word)
		case word == "--":
			l.ended = true
		case len(word) > 1 && word[0] == '-':
			f := l.flag(name)
			switch {
			case f == nil:
			case joined:
				l.given[f.Names()[0]] = value
			case flags.TakesValue(f):
				l.pending = f
			default:
				l.given[f.Names()[0]] = ""
			}
		case len(l.commands) > 0:
			n := slices.IndexFunc(l.commands, func(c *cli.Command) bool { return c.HasName(word) })
			if n < 0 {
				return &line{} // unknown command: suggest nothing
			}
			l.command, l.commands = l.commands[n], l.commands[n].Subcommands
			if l.command.Name == "help" {
				l.commands = c.app.Commands
			}
		default:
			l.args = append(l.args, word)
		}
	}
	return l
}

func (l *line) flag(word string) cli.Flag {
	if l.command == nil {
		return nil
	}
	return flags.Find(l.command.Flags, strings.TrimLeft(word, "-"))
}

func (l *line) has(flag string) bool {
	_, given := l.given[flag]
	return given
}

func (l *line) flags() proposals {
	words := []proposal{{"--help", "show help"}}
	if l.command != nil {
		for _, f := range l.command.Flags {
			doc, ok := f.(cli.DocGenerationFlag)
			if _, again := l.given[f.Names()[0]]; !ok || again && !flags.Repeatable(f) {
				continue
			}
			words = append(words, proposal{"--" + f.Names()[0], strings.ReplaceAll(doc.GetUsage(), "`", "")})
		}
	}
	return proposals{words: words}
}

func (l *line) subcommands() proposals {
	var words []proposal
	for _, c := range l.commands {
		if !c.Hidden {
			words = append(words, proposal{c.Name, c.Usage})
		}
	}
	return proposals{words: words}
}

// flagValue suggests values for a flag, based on its name or on the placeholder in its help text.
func (c *completer) flagValue(l *line, f cli.Flag, current string) proposals {
	name := f.Names()[0]
	if fixed := flags.ChoicesOf(f); fixed != nil {
		return list(fixed...)
	}
	ask := l.asker()
	switch word := flags.ValueName(f); {
	case word == "APP":
		return ask.apps()
	case word == "FILE" || word == "[FILE]" || word == "DIR[:/PATH]":
		return proposals{files: "any"}
	case word == "DIR":
		return proposals{files: "dirs"}
	case word == "NODE":
		return ask.nodes()
	case word == "REF":
		return ask.instances(current, true)
	case word == "NAME":
		return ask.names()
	case word == "SECRET":
		return ask.secrets()
	case strings.HasPrefix(word, "ID="):
		return ask.grants(current)
	case name == "provider":
		return ask.providers()
	case name == "addr":
		return ask.addresses()
	case name == "constraint" || name == "on":
		return ask.labels()
	case name == "backend":
		return proposals{words: list(capability.Backends()...).words, glued: true}
	}
	return proposals{}
}

// argument suggests an argument, based on its placeholder in the command's synopsis.
func (c *completer) argument(l *line, current string) proposals {
	synopsis := strings.Fields(l.command.ArgsUsage)
	if len(synopsis) == 0 {
		return proposals{}
	}
	at := len(l.args)
	if last := len(synopsis) - 1; at > last {
		if !strings.HasSuffix(synopsis[last], "...") {
			return proposals{}
		}
		at = last
	}
	ask := l.asker()
	switch word := strings.TrimSuffix(synopsis[at], "..."); {
	case word == "REF":
		return ask.instances(current, slices.Contains([]string{"logs", "inspect"}, l.command.Name))
	case word == "NAME" && slices.Contains(c.app.Command("secret").Subcommands, l.command):
		return ask.secrets()
	case word == "NAME" || word == "NODE":
		return ask.nodes()
	case word == "HASH":
		return ask.modules()
	case word == "[DIR]":
		return proposals{files: "dirs"}
	case word == "MODULE" || word == "[MODULE|FILE]" || word == "[MODULE]":
		// Suggest hashes only if one was started: nobody picks a hash from a list.
		if n := min(len(current), len(upload.HashPrefix)); n > 0 && current[:n] == upload.HashPrefix[:n] {
			return ask.modules()
		}
		return proposals{files: "wasm"}
	case word == "FILE", word == "FILE|URL", word == "[FILE|IMAGE]",
		word == "[STATEMENT|FILE|TABLE" && (l.has("dump") || l.has("load")), word == "FILE]" && l.has("import"):
		return proposals{files: "any"}
	case word == "DATABASE" && !l.has("list"):
		return ask.databases(cmp.Or(l.given["provider"], capability.TypeSQL))
	case word == "QUEUE" || word == "[QUEUE]" || word == "APP|QUEUE":
		return ask.queues()
	case word == "[COMMAND]":
		return (&line{commands: c.app.Commands}).subcommands()
	case word == "TYPE":
		return list(capability.Types()...)
	case word == "APP":
		return ask.apps()
	case word == "APP.COMPONENT":
		return ask.components()
	case word == "APP[.COMPONENT]":
		return proposals{words: append(ask.apps().words, ask.components().words...)}
	case word == "on|off":
		return list("on", "off")
	case word == "[LEVEL]":
		return list(flags.Choices["log-level"]...)
	case word == "ID":
		return ask.providers()
	case word == "[ROUTE]":
		return ask.routes()
	case strings.HasPrefix(word, "ID"):
		return ask.grants(current)
	}
	return proposals{}
}

func list(words ...string) proposals {
	var p proposals
	for _, word := range words {
		p.words = append(p.words, proposal{word: word})
	}
	return p
}

// print writes proposals in the format that the scripts in this directory read: one line per word,
// with a tab before its help. Lines that begin with a colon are instructions.
func (p proposals) print(w io.Writer) error {
	var b strings.Builder
	for _, word := range p.words {
		fmt.Fprintf(&b, "%s\t%s\n", output.Clean(word.word), output.Clean(word.help))
	}
	if p.files != "" {
		fmt.Fprintf(&b, ":files %s\n", p.files)
	}
	if p.glued {
		b.WriteString(":glued\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// asker returns an asker for the node that the command would contact. Commands without --addr
// contact none.
func (l *line) asker() asker {
	addr, given := l.given["addr"]
	if !given {
		addr = os.Getenv(flags.EnvName("addr"))
	}
	if l.command == nil || !slices.ContainsFunc(l.command.Flags, func(f cli.Flag) bool { return f.Names()[0] == "addr" }) {
		return asker{}
	}
	to, err := destination.Of(addr, os.Getenv(flags.EnvName("token")))
	if err != nil {
		return asker{}
	}
	return asker{to}
}
