package static

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// Front-end tools put a hash of a file's content into its name. Such a file never changes, and
// pages of an old release still need it.

// cacheForever lacks "public", which would let proxies store files that need a password.
const cacheForever = "max-age=31536000, immutable"

// tagLength is the length of the hashes of Vite, Rollup and esbuild.
const tagLength = 8

var (
	// hashedDirectories are those in which Next.js, SvelteKit, Astro and Expo put only hashed files.
	hashedDirectories = []string{"_next/static/", "_app/immutable/", "_astro/", "_expo/static/"}
	// numbered matches tags that people choose, such as Logo2024 and IMG_1234.
	numbered = regexp.MustCompile(`^([A-Za-z][a-z]*|[A-Z]+)[_-]?\d+$|^\d+[_-]?([A-Za-z][a-z]*|[A-Z]+)$`)
)

// isHashed reports whether a file surely has a hash in its name. A mistake would keep a changed
// file from its visitors for a year, so names that people may have chosen don't count.
func isHashed(name string) bool {
	dir, base := path.Split(name)
	switch {
	case isPage(base) || !strings.Contains(base, "."):
		return false
	case slices.ContainsFunc(hashedDirectories, func(d string) bool { return strings.Contains(dir, d) }),
		strings.HasSuffix(dir, "_nuxt/"), hasHex(base):
		return true
	}
	tag, dashed := tagOf(base)
	upper, lower, digits := count(tag, 'A', 'Z'), count(tag, 'a', 'z'), count(tag, '0', '9')
	switch {
	case upper == 0 || numbered.MatchString(tag):
		return false
	case digits > 0:
		return isCode(base) || lower > 0 && strings.HasSuffix(dir, "assets/")
	}
	return isCode(base) && dashed && upper > 1 && (strings.HasSuffix(dir, "assets/") || strings.HasPrefix(base, "chunk-"))
}

// outlivesRelease reports whether a file of an earlier release is still served. A missing script
// breaks an open page, so scripts count if they only might be hashed. Documents, pictures and
// source maps never count: somebody may have deleted them to take them offline.
func outlivesRelease(name string) bool {
	tag, _ := tagOf(path.Base(name))
	switch path.Ext(name) {
	case ".js", ".mjs", ".css", ".wasm":
		return isHashed(name) || tag != ""
	case ".woff2", ".woff", ".ttf", ".otf":
		return isHashed(name) || tag != "" && strings.HasSuffix(path.Dir(name), "assets")
	}
	return false
}

// hasHex reports whether a part of a name is a long hexadecimal number with digits and letters.
func hasHex(base string) bool {
	for part := range strings.FieldsFuncSeq(base, func(c rune) bool { return c == '.' || c == '-' || c == '_' }) {
		digits, letters := count(part, '0', '9'), count(part, 'a', 'f')
		if len(part) >= tagLength && digits+letters == len(part) && digits > 0 && letters > 0 && !isDated(part) {
			return true
		}
	}
	return false
}

// isDated reports whether a number is a date with a letter, such as 20240131b.
func isDated(part string) bool {
	return len(part) == 9 && strings.HasPrefix(part, "20") && count(part[:8], '0', '9') == 8
}

// tagOf returns the eight characters between a dash or a dot and the extension, or "".
func tagOf(base string) (tag string, dashed bool) {
	base = strings.TrimSuffix(base, ".map")
	stem := strings.TrimSuffix(strings.TrimSuffix(base, path.Ext(base)), ".chunk")
	at := len(stem) - tagLength
	if at < 1 || stem[at-1] != '-' && stem[at-1] != '.' || strings.ContainsAny(stem[at:], ". ") {
		return "", false
	}
	return stem[at:], stem[at-1] == '-'
}

func isCode(name string) bool {
	return slices.Contains([]string{".js", ".mjs", ".css", ".wasm", ".map"}, path.Ext(name))
}

// count returns how many characters of a text are in a range.
func count(text string, first, last rune) (n int) {
	for _, c := range text {
		if first <= c && c <= last {
			n++
		}
	}
	return n
}
