package scaffold

import (
	"regexp"
	"strings"

	"github.com/wasmatrix/wasmatrix/cli/dockerfile"
)

// makefile has the variables and rules of a Makefile. Reading it runs nothing, so the results of
// functions and conditions are unknown.
type makefile struct {
	variables map[string]string
	rules     map[string]*makeRule
	first     string // the default target
}

type makeRule struct{ needs, lines []string }

var (
	makeAssignment = regexp.MustCompile(`^(?:(?:export|override) +)?([\w.-]+) *(\?=|\+=|:{0,2}=|!=) *(.*)`)
	makeTargets    = regexp.MustCompile(`^([^\s:=#][^:=#]*):([^=#;]*)`)
	makeVariable   = regexp.MustCompile(`\$\([^$()]*\)|\$\{[^${}]*\}`)
	makeCondition  = regexp.MustCompile(`^ *(ifn?(eq|def)|define)\b`)
)

// escapedDollar stands for $$ while variables are expanded.
const escapedDollar = "\x00"

func readMakefile(text string) *makefile {
	m := &makefile{variables: map[string]string{"MAKE": "make", "CURDIR": "."}, rules: map[string]*makeRule{}}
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
	return m
}

func (m *makefile) assign(name, operator, value string, conditional bool) {
	value, _, _ = strings.Cut(value, " #")
	if conditional || operator == "!=" {
		value = dockerfile.Unknown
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
			if size += len(m.variables[name]); size > longest || strings.ContainsAny(name, " :") {
				return dockerfile.Unknown
			}
			return m.variables[name]
		})
		if expanded == text {
			break
		}
		text = expanded
	}
	return makeVariable.ReplaceAllString(text, dockerfile.Unknown)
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
