package pages

import (
	"bufio"
	"fmt"
	"os"
	"regexp"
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

// Follow gives each command of a page to run, with the title of its section. It returns an error if
// the output lacks a line that the page shows.
func Follow(path string, run func(section, command string) (output string)) error {
	steps, err := read(path)
	if err != nil {
		return err
	}
	for _, s := range steps {
		output := run(s.section, s.command)
		if missing := s.missing(output); missing != "" {
			return fmt.Errorf("%s:%d: the output of %s lacks %q:\n%s", path, s.line, s.command, missing, output)
		}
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
