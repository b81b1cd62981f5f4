package agent

import (
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

const (
	// masked stands for a secret in output and errors.
	masked = "[secret]"
	// shortestMasked is the length in bytes below which a value is not masked. Values such as "true"
	// or "}" would garble the output, and could be guessed from the gaps.
	shortestMasked = 6
	// longestMasked is the length of the parts in which longer values are masked. If a line is split
	// or cut within such a value, only one part of it shows.
	longestMasked = 256
	// maskedChanges is for how many changes an old value stays masked. Requests may still use it.
	maskedChanges = 16
)

// mask hides secrets that a guest prints by accident. It never changes. A nil mask hides nothing.
type mask struct {
	ages     map[string]int // by text: how many changes ago it was a part of a secret
	replacer *strings.Replacer
}

// with returns a mask that also hides these values. Output is kept as lines, so each line of a
// value is masked by itself.
func (m *mask) with(values []string) *mask {
	ages, news := map[string]int{}, m == nil
	for line := range strings.Lines(strings.Join(values, "\n")) {
		for line = strings.TrimSpace(line); len(line) >= shortestMasked; {
			part := line
			if len(line) >= longestMasked+shortestMasked {
				part = line[:longestMasked]
			}
			line, ages[part], news = line[len(part):], 1, news || m.ages[part] != 1
		}
	}
	if !news {
		return m
	}
	if m != nil {
		for text, age := range m.ages {
			if ages[text] == 0 && age < maskedChanges {
				ages[text] = age + 1
			}
		}
	}
	pairs := make([]string, 0, 2*len(ages))
	// One secret may begin with another.
	for _, text := range slices.SortedFunc(maps.Keys(ages), func(a, b string) int { return len(b) - len(a) }) {
		pairs = append(pairs, text, masked)
	}
	return &mask{ages: ages, replacer: strings.NewReplacer(pairs...)}
}

func (m *mask) hide(text string) string {
	if m == nil {
		return text
	}
	return m.replacer.Replace(text)
}

var urlPart = regexp.MustCompile(`[^?&]+`)

// hideURL also hides the values that are escaped in a path or a query.
func (m *mask) hideURL(uri string) string {
	if uri = m.hide(uri); m == nil || !strings.ContainsAny(uri, "%+") {
		return uri
	}
	return urlPart.ReplaceAllStringFunc(uri, func(part string) string {
		for _, unescape := range []func(string) (string, error){url.PathUnescape, url.QueryUnescape} {
			if plain, err := unescape(part); err == nil && m.hide(plain) != plain {
				return strings.ReplaceAll((&url.URL{Path: m.hide(plain)}).EscapedPath(), url.PathEscape(masked), masked)
			}
		}
		return part
	})
}

var quote = regexp.MustCompile(`"(\\.|[^"\\])*"`)

// hideQuote also hides the first quotation of an error. It is output of the guest, but cut and
// escaped, so a secret in it would not be recognized.
func (m *mask) hideQuote(text string) string {
	if m == nil {
		return text
	}
	if at := quote.FindStringIndex(text); at != nil {
		text = text[:at[0]] + "[text that may be secret]" + text[at[1]:]
	}
	return m.hide(text)
}

// shown returns a text that may quote the guest, as records and events may have it.
func (i *instance) shown(text string) string { return clip(i.out.mask.Load().hide(text)) }

// shownPath returns the path of a request, as the log may have it.
func (o *output) shownPath(r *http.Request) string {
	return clip(o.mask.Load().hideURL(r.URL.EscapedPath()))
}

// HideSecrets returns a path with its query, without the secrets of an instance. It returns "" if
// this node doesn't have them.
func (a *Agent) HideSecrets(instanceID, uri string) string {
	i := a.find(instanceID)
	if i == nil || i.secrets != nil && i.out.mask.Load() == nil {
		return ""
	}
	return i.out.mask.Load().hideURL(uri)
}
