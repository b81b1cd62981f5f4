package pages

import (
	"bufio"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// step is a command on a page.
type step struct {
	section string // the title with two # above it
	line    int
	host    string // empty: same as the previous step
	command string
	output  []string // expected lines; "…" matches anything
}

var (
	prompt = regexp.MustCompile(`^([a-z0-9-]*)\$ (.*)$`)
	// fence matches the line above or below a block. Blocks in lists are indented.
	fence = regexp.MustCompile("^( *)```(.*)$")
)

// Command is a command that a page shows.
type Command struct {
	Prompt string // the name before the $, if there is one
	Text   string

	step step
}

// Check returns an error if the output lacks a line that the page shows.
func (c Command) Check(output string) error {
	if missing := c.step.missing(output); missing != "" {
		return fmt.Errorf("line %d: the output of %s lacks %q:\n%s", c.step.line, c.Text, missing, output)
	}
	return nil
}

// Fails reports whether the page shows that the command prints an error.
func (c Command) Fails() bool {
	return slices.ContainsFunc(c.step.output, func(line string) bool { return strings.HasPrefix(line, "error: ") })
}

// Follow gives each command of a page to run, and checks the output. Each function in before runs
// once, before the first command that begins with its key, which is "SECTION: COMMAND".
func Follow(path string, before map[string]func(), run func(Command) (output string)) error {
	steps, err := read(path)
	if err != nil {
		return err
	}
	before = maps.Clone(before)
	for _, s := range steps {
		for key, do := range before {
			if strings.HasPrefix(s.section+": "+s.command, key) {
				delete(before, key)
				do()
			}
		}
		c := Command{Prompt: s.host, Text: s.command, step: s}
		if err := c.Check(run(c)); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	if len(before) > 0 {
		return fmt.Errorf("%s lacks the commands %q", path, slices.Sorted(maps.Keys(before)))
	}
	return nil
}

// read returns the commands in the console blocks of a page.
func read(path string) ([]step, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var steps []step
	var at *step // the current command
	section, indent, console := "", "", false
	lines := bufio.NewScanner(file)
	for n := 1; lines.Scan(); n++ {
		line := strings.TrimPrefix(lines.Text(), indent)
		switch m := prompt.FindStringSubmatch(line); {
		case fence.MatchString(line):
			block := fence.FindStringSubmatch(line)
			indent, console, at = block[1], block[2] == "console", nil
		case !console:
			if title, ok := strings.CutPrefix(line, "## "); ok {
				section = title
			}
		case at != nil && at.incomplete():
			at.command += "\n" + line
		case m != nil:
			steps = append(steps, step{section: section, line: n, host: m[1], command: m[2]})
			at = &steps[len(steps)-1]
		case at == nil:
			return nil, fmt.Errorf("line %d: output without a command: %q", n, line)
		case strings.TrimSpace(line) != "":
			at.output = append(at.output, line)
		}
	}
	return steps, lines.Err()
}

// incomplete reports whether the command continues on the next line.
func (s *step) incomplete() bool {
	first, rest, _ := strings.Cut(s.command, "\n")
	return strings.HasSuffix(s.command, `\`) || strings.HasSuffix(first, "<<'END'") && !strings.HasSuffix("\n"+rest, "\nEND")
}

// missing returns the first expected line that is not in the actual output, or an empty string.
func (s *step) missing(actual string) string {
	for _, line := range s.output {
		for part := range strings.SplitSeq(line, "…") {
			for word := range strings.FieldsSeq(part) {
				_, after, there := strings.Cut(actual, word)
				if !there {
					return line
				}
				actual = after
			}
		}
	}
	return ""
}
