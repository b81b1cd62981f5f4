package static

import (
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
)

// NoProtection follows the name of a protection that Netlify has.
const NoProtection = "can't protect pages here; move them to a component with the setting basic-auth, and remove this rule"

// Unsupported describes the rules that the site can't follow. It must not be published with them.
func (s *Site) Unsupported() []string { return s.unsupported }

// Review describes mistakes that would have the same effect at Netlify or Cloudflare.
func (s *Site) Review() []string {
	all := slices.Clone(s.ignored)
	for _, rule := range s.redirects {
		to, _, _ := strings.Cut(rule.to, "?")
		if _, exists := s.page(rule.from.prefix); exists && rule.isRedirect() && !rule.forced && rule.from.re == nil {
			all = append(all, fmt.Sprintf("_redirects: the rule for %s has no effect, because that page exists; write %d! to force it",
				path.Clean("/"+rule.from.prefix), rule.status))
		} else if _, exists := s.page(unescaped(to)); !exists && !rule.isRedirect() && !placeholder.MatchString(to) {
			all = append(all, fmt.Sprintf("_redirects: a rule answers with %s, but there is no such file", to))
		}
	}
	for name := range s.image.Names() {
		if remark := s.reviewFile(name); remark != "" {
			all = append(all, remark)
		}
	}
	return all
}

func (s *Site) reviewFile(name string) string {
	extension := path.Ext(name)
	plain := strings.TrimSuffix(name, extension)
	switch compressed := extension == ".gz" || extension == ".br" || extension == ".zst"; {
	case strings.ContainsAny(name, `?#\`):
		return fmt.Sprintf("browsers can't ask for %s, unless links escape its ?, # or \\; rename it", name)
	case compressed && (isCode(plain) || isPage(plain)):
		h := http.Header{}
		s.setHeaders(h, newRequest(&http.Request{URL: &url.URL{Path: "/" + name}}))
		if _, ok := s.file(plain); !ok && h.Get("Content-Encoding") == "" {
			return fmt.Sprintf("%s is served as an archive, because %s is missing; keep that file, or set Content-Encoding in _headers",
				name, plain)
		}
	}
	return ""
}
