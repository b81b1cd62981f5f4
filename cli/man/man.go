package man

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/cli/usage"
)

// Print prints the page that the arguments of `wasmatrix man` name, or writes all to --dir.
func Print(c *cli.Context, version string) error {
	pages := manual{app: c.App, version: version, date: manDate()}
	switch args := c.Args().Slice(); {
	case len(args) > 1:
		return usage.Errorf(c, "unexpected argument %q; the page of a command includes its subcommands", args[1])
	case c.String("dir") != "" && len(args) > 0:
		return usage.Errorf(c, "--dir writes all pages; remove it or the argument %q", args[0])
	case c.String("dir") != "":
		return pages.write(c.String("dir"))
	case len(args) == 0:
		_, err := io.WriteString(c.App.Writer, pages.overview())
		return err
	default:
		command := c.App.Command(args[0])
		if command == nil || !usage.Documented(command) {
			return usage.Errorf(c, "unknown command %q", args[0])
		}
		_, err := io.WriteString(c.App.Writer, pages.page(command))
		return err
	}
}

// manual generates manual pages from the command tree: one for the program, and one for each
// top-level command, including its subcommands. The pages use only the portable man macros.
type manual struct {
	app     *cli.App
	version string
	date    string // may be empty
}

// manDate returns the date of the pages. It doesn't depend on the current time, so builds are
// reproducible.
func manDate() string {
	if seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64); err == nil {
		return time.Unix(seconds, 0).UTC().Format(time.DateOnly)
	}
	info, _ := debug.ReadBuildInfo()
	if info == nil {
		return ""
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.time" {
			date, _, _ := strings.Cut(s.Value, "T")
			return date
		}
	}
	return ""
}

func (m manual) write(dir string) error {
	err := os.MkdirAll(dir, 0o755) //nolint:gosec // manual pages are readable by all users
	add := func(name, page string) {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name+".1"), []byte(page), 0o644) //nolint:gosec // as above
		}
	}
	add(m.app.Name, m.overview())
	for _, c := range m.app.Commands {
		if usage.Documented(c) {
			add(m.app.Name+"-"+c.Name, m.page(c))
		}
	}
	if err != nil {
		return fmt.Errorf("write the manual pages: %w", err)
	}
	return nil
}

func (m manual) head(name, usage string) string {
	return fmt.Sprintf(".TH %s 1 \"%s\" \"%s %s\" \"User Commands\"\n.SH NAME\n%s \\- %s\n",
		strings.ToUpper(escape(name)), m.date, m.app.Name, m.version, escape(name), escape(usage))
}

const commonManual = `.SH EXIT STATUS
.TP
.B 0
Success.
.TP
.B 1
The operation failed.
.TP
.B 2
The command line was invalid.
`

// overview returns the page of the program itself.
func (m manual) overview() string {
	var b strings.Builder
	b.WriteString(m.head(m.app.Name, m.app.Usage))
	b.WriteString(".SH SYNOPSIS\n\\fB" + m.app.Name + "\\fR \\fICOMMAND\\fR [\\fIflags\\fR] [\\fIarguments\\fR]\n" +
		".SH DESCRIPTION\n" + prose(m.app.Description) + ".SH COMMANDS\n")
	var seeAlso []string
	for _, c := range m.app.Commands {
		if usage.Documented(c) {
			fmt.Fprintf(&b, ".TP\n\\fB%s\\fR\n%s.\n", escape(c.Name), escape(sentence(c.Usage)))
			seeAlso = append(seeAlso, "\\fB"+escape(m.app.Name+"-"+c.Name)+"\\fR(1)")
		}
	}
	b.WriteString(".SH ENVIRONMENT\nEvery flag has an environment variable, which is listed with the flag.\n" +
		"For example, \\fBWASMATRIX_ADDR\\fR sets the address of the node to contact.\n" +
		"\\fBNO_COLOR\\fR disables colored output; \\fBCLICOLOR_FORCE\\fR enables it even without a terminal.\n" +
		commonManual + ".SH SEE ALSO\n" + strings.Join(seeAlso, ",\n") + "\n")
	return b.String()
}

// page returns the page of a top-level command, including its subcommands.
func (m manual) page(c *cli.Command) string {
	var b strings.Builder
	b.WriteString(m.head(m.app.Name+"-"+c.Name, c.Usage))
	b.WriteString(".SH SYNOPSIS\n")
	leaves := leavesOf(m.app.Name, c)
	for n, l := range leaves {
		if n > 0 {
			b.WriteString(".br\n")
		}
		b.WriteString(l.synopsis())
	}
	b.WriteString(".SH DESCRIPTION\n")
	if len(leaves) == 1 {
		b.WriteString(leaves[0].body())
	} else {
		b.WriteString(prose(c.Description))
		for _, l := range leaves {
			b.WriteString(".SS " + escape(l.name) + "\n" + l.body())
		}
	}
	return b.String() + commonManual + ".SH SEE ALSO\n\\fB" + m.app.Name + "\\fR(1)\n"
}

// leaf is a command without subcommands.
type leaf struct {
	*cli.Command

	name string // full name, such as "wasmatrix node drain"
}

func leavesOf(prefix string, c *cli.Command) (leaves []leaf) {
	name := prefix + " " + c.Name
	if len(c.Subcommands) == 0 {
		return []leaf{{c, name}}
	}
	for _, sub := range c.Subcommands {
		if usage.Documented(sub) {
			leaves = append(leaves, leavesOf(name, sub)...)
		}
	}
	return leaves
}

func (l leaf) synopsis() string {
	line := "\\fB" + escape(l.name) + "\\fR"
	if len(l.Flags) > 0 {
		line += " [\\fIflags\\fR]"
	}
	if args := strings.TrimSpace(l.ArgsUsage); args != "" {
		line += " \\fI" + escape(args) + "\\fR"
	}
	return line + "\n"
}

// body returns the description of a command and its flags.
func (l leaf) body() string {
	var b strings.Builder
	b.WriteString(escape(sentence(l.Usage)) + ".\n")
	if l.Description != "" {
		b.WriteString(".PP\n" + prose(l.Description))
	}
	for _, f := range l.Flags {
		if doc, ok := f.(cli.DocGenerationFlag); ok && documentedFlag(f) {
			b.WriteString(flagEntry(f, doc))
		}
	}
	return b.String()
}

// documentedFlag excludes the --help flag that the library adds to each command.
func documentedFlag(f cli.Flag) bool { return !slices.Contains(f.Names(), "help") }

func flagEntry(f cli.Flag, doc cli.DocGenerationFlag) string {
	var names []string
	for _, name := range f.Names() {
		dashes := "--"
		if len(name) == 1 {
			dashes = "-"
		}
		word := "\\fB" + escape(dashes+name) + "\\fR"
		if value := flags.ValueName(f); value != "" && doc.TakesValue() {
			word += " \\fI" + escape(value) + "\\fR"
		}
		names = append(names, word)
	}
	usage := quotedWord.ReplaceAllString(escape(sentence(doc.GetUsage())), `\fI$1\fR`)
	entry := ".TP\n" + strings.Join(names, ", ") + "\n" + usage + ".\n"
	if fallback := strings.Trim(doc.GetDefaultText(), `"`); fallback != "" && doc.TakesValue() {
		entry += "Default: " + escape(fallback) + ".\n"
	}
	if vars := doc.GetEnvVars(); len(vars) > 0 {
		entry += "Environment: \\fB" + escape(vars[0]) + "\\fR.\n"
	}
	return entry
}

// sentence capitalizes the first letter. Callers add the period.
func sentence(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// prose converts help text to roff. Lines that are indented by four spaces become a code block.
func prose(text string) string {
	var paragraphs []string
	for paragraph := range strings.SplitSeq(strings.TrimSpace(text), "\n\n") {
		if paragraph == "" {
			continue
		}
		if strings.HasPrefix(paragraph, "    ") {
			code := strings.TrimPrefix(strings.ReplaceAll(paragraph, "\n    ", "\n"), "    ")
			paragraphs = append(paragraphs, ".RS 4\n.nf\n"+escape(code)+"\n.fi\n.RE\n")
		} else {
			paragraphs = append(paragraphs, inline(paragraph)+"\n")
		}
	}
	return strings.Join(paragraphs, ".PP\n")
}

var quotedWord = regexp.MustCompile("`([^`]+)`")

// inline sets text in backticks in bold.
func inline(text string) string { return quotedWord.ReplaceAllString(escape(text), `\fB$1\fR`) }

// escape escapes text for roff. Without it, a line that begins with a dot would be a macro, and
// dashes would become hyphens, which break copied commands.
func escape(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(text)
	lines := strings.Split(text, "\n")
	for n, line := range lines {
		if strings.HasPrefix(line, ".") || strings.HasPrefix(line, "'") {
			lines[n] = `\&` + line
		}
	}
	return strings.Join(lines, "\n")
}
