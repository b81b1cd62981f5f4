package bindings

import (
	"crypto/sha256"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// header has alternating names in lower case and values.
type header []string

func (h header) get(name string) (value string, found bool) {
	var values []string
	for n := 0; n+1 < len(h); n += 2 {
		if h[n] == name {
			values = append(values, h[n+1])
		}
	}
	return strings.Join(values, ", "), values != nil
}

func (h header) has(name string) bool {
	_, found := h.get(name)
	return found
}

func (h header) time(name string) (time.Time, bool) {
	text, _ := h.get(name)
	t, err := http.ParseTime(text)
	return t, err == nil
}

// without returns a copy that lacks some fields.
func (h header) without(names ...string) (rest header) {
	for n := 0; n+1 < len(h); n += 2 {
		if !slices.Contains(names, h[n]) {
			rest = append(rest, h[n], h[n+1])
		}
	}
	return rest
}

func (h header) size() (bytes int) {
	const stringCost = 16
	for _, text := range h {
		bytes += stringCost + len(text)
	}
	return bytes
}

// directives returns those of Cache-Control in lower case, with their values.
func (h header) directives() map[string]string {
	text, _ := h.get("cache-control")
	all := map[string]string{}
	for one := range strings.SplitSeq(strings.ToLower(text), ",") {
		name, value, _ := strings.Cut(one, "=")
		all[strings.TrimSpace(name)] = strings.Trim(value, "\" \t")
	}
	return all
}

// seconds parses a number of seconds. Anything else is 0.
func seconds(text string) time.Duration {
	n, _ := strconv.ParseInt(text, 10, 32) // a number that is too large becomes the largest
	return time.Duration(max(n, 0)) * time.Second
}

// cachedStatuses are those of the responses that the cache stores.
var cachedStatuses = []int{200, 203, 204, 300, 301, 302, 303, 307, 308, 404, 405, 410, 414, 501}

// notStored are the fields that each answer gets anew, and those that belong to a connection.
var notStored = []string{
	"age", "content-length", "cf-cache-status",
	"connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "te", "trailer", "transfer-encoding", "upgrade",
}

// admit returns a response without its body as a shared cache stores it (RFC 9111), or nil if it
// may not. As in Workers, a response with a cookie is private, unless it says that only the cookie
// is.
func admit(request header, status int, response header, now time.Time) *cached {
	directives := response.directives()
	has := func(name string) bool { _, ok := directives[name]; return ok }
	if directives["private"] == "set-cookie" {
		delete(directives, "private")
		response = response.without("set-cookie")
	}
	pragma, _ := response.get("pragma")
	switch {
	case !slices.Contains(cachedStatuses, status), has("no-store"), has("no-cache"), has("private"), response.has("set-cookie"),
		request.has("authorization") && !has("public") && !has("s-maxage") && !has("must-revalidate"),
		!response.has("cache-control") && strings.Contains(pragma, "no-cache"):
		return nil
	}
	age, _ := response.get("age")
	e := &cached{status: status, header: response.without(notStored...), born: now.Add(-seconds(age))}
	e.visitor = visitorOf(request, response)
	date, dated := response.time("date")
	if !dated {
		date = now
	}
	switch modified, known := response.time("last-modified"); {
	case has("s-maxage"):
		e.expires = e.born.Add(seconds(directives["s-maxage"]))
	case has("max-age"):
		e.expires = e.born.Add(seconds(directives["max-age"]))
	case response.has("expires"):
		expires, _ := response.time("expires") // an invalid time is long ago
		e.expires = e.born.Add(expires.Sub(date))
	case has("immutable"):
		e.expires = e.born.Add(24 * time.Hour)
	case known:
		e.expires = e.born.Add(date.Sub(modified) / 10)
	}
	return e
}

// visitorOf returns a digest of the request's credentials, as far as the response varies with them.
// Workers ignore Vary, and apps rely on that. But one visitor must not get the page of another.
func visitorOf(request, response header) [sha256.Size]byte {
	vary, _ := response.get("vary")
	var credentials []string
	for name := range strings.SplitSeq(strings.ToLower(vary), ",") {
		if name = strings.TrimSpace(name); (name == "cookie" || name == "authorization") && !slices.Contains(credentials, name) {
			value, _ := request.get(name)
			credentials = append(credentials, name, value)
		}
	}
	return sha256.Sum256([]byte(strings.Join(credentials, "\n")))
}

// isUnchanged reports whether the client of a request has the response already.
func isUnchanged(request, response header) bool {
	if etags, asks := request.get("if-none-match"); asks {
		etag, has := response.get("etag")
		return has && matchesWeakly(strings.Split(etags, ","), etag)
	}
	since, asks := request.time("if-modified-since")
	modified, has := response.time("last-modified")
	return asks && has && !modified.After(since)
}
