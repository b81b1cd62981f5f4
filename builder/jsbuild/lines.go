package jsbuild

import (
	"bytes"
	"encoding/json"
	"sort"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// token is a place in esbuild's output, and its line in the source. Both count from 0.
type token struct{ offset, line int }

// onSourceLines breaks minified code so that its parts are on the same lines as in the source.
// Stack traces then need no source map.
func onSourceLines(code, sourceMap []byte) []byte {
	var broken []byte
	done, line := 0, 0
	for _, t := range inOrder(tokensOf(code, sourceMap)) {
		broken, line = append(broken, code[done:t.offset]...), line+bytes.Count(code[done:t.offset], []byte("\n"))
		done = t.offset
		// After other characters, such as those of return, a line break may end the statement.
		if t.line > line && (done == 0 || strings.IndexByte(";{}([,:?=&|.", code[done-1]) >= 0) {
			broken, line = append(broken, strings.Repeat("\n", t.line-line)...), t.line
		}
	}
	return append(broken, code[done:]...)
}

// inOrder returns the longest sequence of tokens whose lines never decrease. esbuild moves some
// code, such as imports, and that must not displace the rest.
func inOrder(tokens []token) []token {
	var ends []int // the last token of the best sequence of each length
	before := make([]int, len(tokens))
	for n, t := range tokens {
		length := sort.Search(len(ends), func(i int) bool { return tokens[ends[i]].line > t.line })
		if length > 0 {
			before[n] = ends[length-1]
		}
		if length == len(ends) {
			ends = append(ends, 0)
		}
		ends[length] = n
	}
	ordered := make([]token, len(ends))
	for n := len(ends) - 1; n >= 0; n-- {
		if ordered[n] = tokens[ends[n]]; n > 0 {
			ends[n-1] = before[ends[n]]
		}
	}
	return ordered
}

// tokensOf reads the places of a source map. It leaves out the code that esbuild has added, which
// points to the start of the source.
func tokensOf(code, sourceMap []byte) (tokens []token) {
	var parsed struct {
		Mappings string `json:"mappings"`
	}
	_ = json.Unmarshal(sourceMap, &parsed) // a file without code has no map
	offset, line, column := 0, 0, 0
	for segments := range strings.SplitSeq(parsed.Mappings, ";") {
		for segment := range strings.SplitSeq(segments, ",") {
			change := numbersOf(segment)
			for units := change[0]; units > 0 && offset < len(code); {
				r, size := utf8.DecodeRune(code[offset:])
				offset, units = offset+size, units-utf16.RuneLen(r)
			}
			if line, column = line+change[2], column+change[3]; segment != "" && line+column > 0 {
				tokens = append(tokens, token{offset, line})
			}
		}
		end := lineEnd.FindIndex(code[offset:])
		if end == nil {
			break
		}
		offset += end[1]
	}
	return tokens
}

// numbersOf decodes a segment: the changes of the output's column, and of the source's file, line,
// column and name.
func numbersOf(segment string) (numbers [5]int) {
	const digits, continues = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/", 32
	n, value, shift := 0, 0, 0
	for _, c := range segment {
		digit := strings.IndexRune(digits, c)
		if value, shift = value|(digit%continues)<<shift, shift+5; digit < continues && n < len(numbers) {
			numbers[n] = value / 2 * (1 - value%2*2) // the lowest bit is the sign
			n, value, shift = n+1, 0, 0
		}
	}
	return numbers
}
