//go:build all

package main

import (
	_ "embed"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync"
)

//go:embed testdata/grammar.txt
var grammarText string

// grammar returns the alternatives of each rule.
var grammar = sync.OnceValue(func() map[string][]string {
	rules, name := map[string][]string{}, ""
	for line := range strings.SplitSeq(grammarText, "\n") {
		if alternatives, indented := strings.CutPrefix(line, "\t"); indented {
			rules[name] = append(rules[name], strings.Split(alternatives, " | ")...)
		} else {
			name = line
		}
	}
	return rules
})

var ruleName = regexp.MustCompile(`«\w+»`)

// deepestChoice is the depth from which each rule takes its first alternative.
const deepestChoice = 9

// drawProgram returns the program of a seed.
func drawProgram(seed uint64) string {
	random := rand.New(rand.NewPCG(seed, 0))
	var expand func(text string, depth int) string
	expand = func(text string, depth int) string {
		return ruleName.ReplaceAllStringFunc(text, func(name string) string {
			alternatives := grammar()[strings.Trim(name, "«»")]
			chosen := alternatives[random.IntN(len(alternatives))]
			if depth >= deepestChoice && ruleName.MatchString(chosen) {
				chosen = alternatives[0]
			}
			return expand(chosen, depth+1)
		})
	}
	return expand("«program»", 0)
}
