package jsbuild

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

// esbuild refuses a top-level await in CommonJS. So other syntax of the same precedence stands in
// while it translates a module.
const (
	// awaitPowers becomes two calls around the operand, about whose result esbuild assumes nothing.
	awaitPowers = "__wasmatrixAwait**__wasmatrixAwait**"
	// awaitSigns follows unary operators, where a power isn't allowed. Elsewhere, esbuild would take
	// its result for a number, and drop the right side of ??.
	awaitSigns = "~-~+~-~+~-~"
	// awaitLabel marks a loop.
	awaitLabel = "__wasmatrixLoop"
)

var (
	lineEnd      = regexp.MustCompile(`\r\n|[\r\n\x{2028}\x{2029}]`)
	endsInUnary  = regexp.MustCompile(`([!~+-]|\b(void|typeof))\s*$`)
	endsInFor    = regexp.MustCompile(`(?:\bdefault:\s*|\bcase [^:]*:\s*)?((?:[\w$]+:\s*)?\bfor\s*)$`)
	hiddenPowers = regexp.MustCompile(`__pow\d*\((\s*)__wasmatrixAwait,(\s*)__pow\d*\((\s*)__wasmatrixAwait,`)
	hiddenLoop   = regexp.MustCompile(awaitLabel + `\d+:(\s*(?:[\w$]+:\s*)?)for\(`)
	powerHelper  = regexp.MustCompile(`(__pow\d*)=Math\.pow`)
)

func isAboutAwait(m api.Message) bool { return strings.HasPrefix(m.Text, "Top-level await") }

// hideAwaits replaces each await that esbuild has refused. Its errors are sorted by their places.
func hideAwaits(source string, refused []api.Message) string {
	lines := append([][]int{{0, 0}}, lineEnd.FindAllStringIndex(source, -1)...)
	for n, m := range slices.Backward(refused) {
		if !isAboutAwait(m) || m.Location == nil {
			continue
		}
		line := lines[m.Location.Line-1][1]
		at := line + m.Location.Column
		after, ok := strings.CutPrefix(source[at:], "await")
		switch loop := endsInFor.FindStringSubmatch(source[line:at]); {
		case !ok: // the next build reports it
		case loop != nil:
			source = fmt.Sprintf("%s%s%d:%s%s", source[:at-len(loop[1])], awaitLabel, n, loop[1], after)
		case endsInUnary.MatchString(source[line:at]):
			source = source[:at] + awaitSigns + after
		default:
			source = source[:at] + awaitPowers + after
		}
	}
	return source
}

// restoreAwaits undoes hideAwaits in esbuild's output.
func restoreAwaits(code string) string {
	code = powerHelper.ReplaceAllString(code, "$1=(a,b)=>a**b") // the module's own powers may have BigInts
	code = hiddenPowers.ReplaceAllString(code, "(await($1$2$3")
	return hiddenLoop.ReplaceAllString(strings.ReplaceAll(code, awaitSigns, " await "), "${1}for await(")
}
