package ingress

import (
	"cmp"
	"slices"
	"strings"
)

// isPreviewHost reports whether a host belongs to a preview, or may have. Routes for several hosts
// don't serve it: a page of the preview would send its forms to production, with a valid session.
func (t *table) isPreviewHost(host string) bool {
	if t.hosts[host] != nil {
		return t.previews[host]
	}
	return slices.ContainsFunc(t.previewHosts, func(pattern string) bool {
		prefix, domain, _ := strings.Cut(pattern, "*.")
		first, rest, _ := strings.Cut(host, ".")
		return rest == domain && strings.HasPrefix(first, prefix)
	})
}

// FromPreview says that a preview answers, so it can redirect only to its own guests. The cookie
// may be empty.
func (w *response) FromPreview(app, cookie string) {
	w.preview, w.cookie = app, cmp.Or(cookie, w.cookie)
}
