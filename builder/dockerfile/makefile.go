package dockerfile

import (
	"cmp"
	"context"
	"io"
	"maps"
	"regexp"
	"strings"
)

// makefile has the variables and rules of a Makefile. Reading it runs nothing, so the results of
// functions and conditions are unknown.
type makefile struct {
	variables map[string]string
	given     map[string]string // on the command line
	rules     map[string]*makeRule
	first     string // the default target
}

type makeRule struct{ needs, lines []string }

var (
	makeAssignment = regexp.MustCompile(`^(?:(?:export|override) +)?([\w.-]+) *(\?=|\+=|:{0,2}=|!=) *(.*)`)
	makeTargets    = regexp.MustCompile(`^([^\s:=#][^:=#]*):([^=#;]*)`)
	makeVariable   = regexp.MustCompile(`\$\([^$()]*\)|\$\{[^${}]*\}`)
	makeLookup     = regexp.MustCompile(`^shell (?:which|command -v) ([\w-]+)`)
	makeCondition  = regexp.MustCompile(`^ *(ifn?(eq|def)|define)\b`)
)

// escapedDollar stands for $$ while variables are expanded.
const escapedDollar = "\x00"

// make evaluates the recipes that a command of make runs, and reports whether it has found them.
func (s *shell) make(ctx context.Context, c Command) bool {
	dir, args := cutOption(c.Args[1:], "-C")
	file, args := cutOption(args, "-f")
	c.Dir = absolute(c.Dir, dir)
	if file == "" && s.source(absolute(c.Dir, "makefile")) != "" {
		file = "makefile"
	}
	text, err := s.read(absolute(c.Dir, cmp.Or(file, "Makefile")))
	if err != nil || s.spend(variables{}, text) != nil {
		return false
	}
	m := &makefile{given: variables{}, rules: map[string]*makeRule{}}
	m.variables = variables{"MAKE": "make", "CURDIR": c.Dir, "PWD": c.Dir}
	var targets []string
	for _, word := range operandsOf(args, "-j") {
		if name, value, assigns := strings.Cut(word, "="); assigns {
			m.given[name] = value
		} else {
			targets = append(targets, word)
		}
	}
	maps.Copy(m.variables, c.Env)
	maps.Copy(m.variables, m.given)
	m.read(text)
	if len(targets) == 0 {
		targets = []string{m.first}
	}
	found := m.rules[targets[0]] != nil
	for _, target := range targets {
		for _, line := range m.lines(target) {
			if s.interpret(ctx, c, line, []string{"sh"}, io.Discard) != nil { // the next lines may still tell something
				failed := c
				failed.Args = []string{"make", target}
				s.record(failed)
			}
		}
	}
	return found
}

func (m *makefile) read(text string) {
	var current []*makeRule
	conditions := 0
	for line := range strings.Lines(strings.NewReplacer("\\\r\n", " ", "\\\n", " ", "$$", escapedDollar).Replace(text)) {
		line = strings.TrimRight(line, " \r\n")
		assigned, targets := makeAssignment.FindStringSubmatch(strings.TrimSpace(line)), makeTargets.FindStringSubmatch(line)
		switch {
		case strings.HasPrefix(line, "\t") && current != nil:
			for _, rule := range current {
				rule.lines = append(rule.lines, strings.TrimLeft(line, "\t @+-"))
			}
		case makeCondition.MatchString(line):
			conditions++
		case strings.TrimSpace(line) == "endif", line == "endef":
			conditions--
		case assigned != nil:
			current = nil
			m.assign(assigned[1], assigned[2], assigned[3], conditions > 0)
		case targets != nil:
			current = m.addRules(targets[1], targets[2])
		}
	}
}

func (m *makefile) assign(name, operator, value string, conditional bool) {
	if _, ok := m.given[name]; ok {
		return
	}
	value, _, _ = strings.Cut(value, " #")
	if conditional || operator == "!=" {
		value = Unknown
	}
	switch before, isSet := m.variables[name]; {
	case operator == "+=":
		m.variables[name] = strings.TrimSpace(before + " " + value)
	case strings.HasPrefix(operator, ":"):
		m.variables[name] = m.expand(value)
	case operator != "?=" || !isSet:
		m.variables[name] = value
	}
}

func (m *makefile) addRules(targets, needs string) (added []*makeRule) {
	for target := range strings.FieldsSeq(m.expand(targets)) {
		if m.rules[target] == nil {
			m.rules[target] = &makeRule{}
		}
		if m.first == "" && target[0] != '.' {
			m.first = target
		}
		m.rules[target].needs = append(m.rules[target].needs, strings.Fields(m.expand(needs))...)
		added = append(added, m.rules[target])
	}
	return added
}

// expand replaces variables. One that refers to itself, or grows without end, is unknown.
func (m *makefile) expand(text string) string {
	const deepest, longest = 16, 64 << 10
	for range deepest {
		size := len(text)
		expanded := makeVariable.ReplaceAllStringFunc(text, func(reference string) string {
			name := reference[2 : len(reference)-1]
			if found := makeLookup.FindStringSubmatch(name); found != nil {
				return found[1]
			}
			if size += len(m.variables[name]); size > longest || strings.ContainsAny(name, " :") {
				return Unknown
			}
			return m.variables[name]
		})
		if expanded == text {
			break
		}
		text = expanded
	}
	return makeVariable.ReplaceAllString(text, Unknown)
}

// lines returns what make runs for a target, as scripts for a shell. It takes the target's rule, so
// each runs once.
func (m *makefile) lines(target string) (all []string) {
	rule := m.rules[target]
	if rule == nil {
		return nil
	}
	delete(m.rules, target)
	for _, needed := range rule.needs {
		all = append(all, m.lines(needed)...)
	}
	for _, line := range rule.lines {
		all = append(all, strings.NewReplacer(escapedDollar, "$", "$@", target).Replace(m.expand(line)))
	}
	return all
}
