package runtime

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/textproto"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"

	"golang.org/x/net/http/httpguts"

	"github.com/wasmatrix/wasmatrix/runtime/wasi/world"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

// maxCGIHead limits the headers that a guest prints. fieldCost is added to the length of each.
const maxCGIHead, fieldCost = 64 << 10, 32

const cgiHint = `print "Content-Type: text/plain" and an empty line before the body`

// asCGI returns the spec of a command that answers a request as a CGI/1.1 program.
func (h *host) asCGI(s Spec) (Spec, *cgiResponse) {
	env := cgiVariables(s.Request)
	maps.Copy(env, s.Env) // a client must not change what the user has set
	response := &cgiResponse{to: s.Response}
	s.Env = env
	s.Stdin, s.Stdout = blockingReader{h, s.Request.Body}, blockingWriter{h, response}
	return s, response
}

// cgiVariables returns the environment variables that describe a request (RFC 3875).
func cgiVariables(r *http.Request) map[string]string {
	scheme, host := world.Origin(r)
	at := url.URL{Host: host}
	name, port := strings.TrimSuffix(host, ":"+at.Port()), at.Port()
	client, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		client = r.RemoteAddr
	}
	script := strings.TrimSuffix(r.Pattern, "/")
	path, below := strings.CutPrefix(r.URL.Path, script)
	if !below { // the route matched the path without its dots
		script, path = "", r.URL.Path
	}
	env := map[string]string{
		"GATEWAY_INTERFACE": "CGI/1.1",
		"SERVER_SOFTWARE":   "wasmatrix",
		"SERVER_PROTOCOL":   r.Proto,
		"SERVER_NAME":       name,
		"SERVER_PORT":       cmp.Or(port, map[string]string{"http": "80", "https": "443"}[scheme]),
		"REQUEST_METHOD":    r.Method,
		"REQUEST_URI":       r.URL.RequestURI(),
		"SCRIPT_NAME":       script,
		"PATH_INFO":         path,
		"QUERY_STRING":      r.URL.RawQuery,
		"REMOTE_ADDR":       client,
		"REMOTE_HOST":       client,
		"HTTP_HOST":         host,
	}
	if scheme == "https" {
		env["HTTPS"] = "on" // not in RFC 3875, but all servers do this
	}
	if r.ContentLength > 0 {
		env["CONTENT_LENGTH"] = strconv.FormatInt(r.ContentLength, 10)
	}
	for name, values := range r.Header {
		switch {
		// Programs take HTTP_PROXY for a setting. With an underscore, a name could pass for another
		// one: X_Forwarded_For for X-Forwarded-For.
		case name == "Proxy" || name == "Host" || strings.Contains(name, "_"):
		case name == "Content-Type":
			env["CONTENT_TYPE"] = values[0]
		case name == "Content-Length":
		case name == "Cookie":
			env["HTTP_COOKIE"] = strings.Join(values, "; ")
		default:
			env["HTTP_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))] = strings.Join(values, ", ")
		}
	}
	return env
}

// cgiResponse turns a guest's output into a response.
type cgiResponse struct {
	to     http.ResponseWriter
	head   []byte // until the headers are complete
	size   int    // of the headers
	fields int    // their number
	begun  bool
	moved  bool // another guest answers
	err    error

	complete atomic.Bool
}

// Write implements [io.Writer].
func (c *cgiResponse) Write(p []byte) (int, error) {
	switch {
	case c.err != nil:
		return 0, c.err
	case c.moved:
		return len(p), nil
	case c.begun:
		return c.to.Write(p) //nolint:wrapcheck // the guest only learns that it failed
	}
	c.head = append(c.head, p...)
	for {
		line, rest, complete := bytes.Cut(c.head, []byte("\n"))
		if !complete {
			if len(line) > maxCGIHead {
				c.err = fmt.Errorf("its CGI headers exceed %d bytes: %s", maxCGIHead, cgiHint)
			}
			return len(p), c.err
		}
		if line = bytes.TrimSuffix(line, []byte("\r")); len(line) > 0 {
			if c.err = c.add(string(line)); c.err != nil {
				return 0, c.err
			}
			c.head = rest
			continue
		}
		if c.err = c.begin(); c.err != nil {
			return 0, c.err
		}
		c.head = nil
		if len(rest) > 0 && !c.moved {
			if _, err := c.to.Write(rest); err != nil {
				return 0, err //nolint:wrapcheck // the guest only learns that it failed
			}
		}
		return len(p), nil
	}
}

// add takes a header field.
func (c *cgiResponse) add(line string) error {
	name, value, found := strings.Cut(line, ":")
	value = textproto.TrimString(value)
	if !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
		return fmt.Errorf("its output contains %.60q where a CGI header belongs: %s", line, cgiHint)
	}
	if c.size += len(line) + fieldCost; c.size > maxCGIHead {
		return fmt.Errorf("its CGI headers exceed %d bytes: %s", maxCGIHead, cgiHint)
	}
	c.fields++
	c.to.Header().Add(name, value)
	return nil
}

// Redirector is a [Spec].Response that another guest may give instead.
type Redirector interface {
	// Redirect lets the guest answer to which a path and a query belong. It reports whether it can.
	Redirect(target string) bool
}

// begin sends the headers.
func (c *cgiResponse) begin() error {
	header := c.to.Header()
	status := http.StatusOK
	// This is a local redirect (RFC 3875, section 6.2.2). With other fields, it is one for the client.
	if at := header.Get("Location"); c.fields == 1 && strings.HasPrefix(at, "/") && !strings.HasPrefix(at, "//") {
		if to, ok := c.to.(Redirector); ok && to.Redirect(at) {
			c.begun, c.moved = true, true
			return nil
		}
	}
	if header.Get("Location") != "" {
		status = http.StatusFound
	}
	if text := header.Get("Status"); text != "" {
		number, _, _ := strings.Cut(text, " ")
		var err error
		if status, err = strconv.Atoi(number); err != nil || status < 200 || status > 599 {
			return fmt.Errorf(`its CGI header "Status: %.60s" has no status from 200 to 599: `+
				`print one such as "Status: 404 Not Found"`, text)
		}
		header.Del("Status")
	} else if header.Get("Location") == "" && header.Get("Content-Type") == "" && header[links.Header] == nil {
		return errors.New("it printed no CGI header Content-Type: " + cgiHint)
	}
	if header["Content-Type"] == nil {
		header["Content-Type"] = nil // the server must not guess
	}
	c.begun = true
	c.to.WriteHeader(status)
	return nil
}

// Complete implements [reply]. The response ends with the guest, whatever its exit code is.
func (c *cgiResponse) Complete() bool { return c.complete.Load() }

// Finish returns an error if the guest has ended without a response.
func (c *cgiResponse) Finish(exited, _ bool) error {
	c.complete.Store(c.err == nil && c.begun && exited)
	switch {
	case c.err != nil || c.begun:
		return c.err
	case len(c.head) > 0:
		return fmt.Errorf("its output %.60q has no CGI headers: %s", c.head, cgiHint)
	}
	return errors.New("it printed no response: " + cgiHint)
}

// blockingReader and blockingWriter let other guests compute while one waits for its client. They
// rely on the caller to end such calls with the guest's context.
type (
	blockingReader struct {
		*host
		from io.Reader
	}
	blockingWriter struct {
		*host
		to io.Writer
	}
)

// Read implements [io.Reader].
func (b blockingReader) Read(p []byte) (int, error) {
	b.work.beginCall()
	n, err := b.from.Read(p)
	b.work.endCall(b.ctx)
	b.endIfOver(b.ctx)
	return n, err //nolint:wrapcheck // the guest only learns that it failed
}

// Write implements [io.Writer].
func (b blockingWriter) Write(p []byte) (int, error) {
	b.work.beginCall()
	n, err := b.to.Write(p)
	b.work.endCall(b.ctx)
	b.endIfOver(b.ctx)
	return n, err //nolint:wrapcheck // the guest only learns that it failed
}

// endIfOver ends the guest if its run is over.
func (h *host) endIfOver(ctx context.Context) {
	if ctx.Err() != nil {
		interrupt()
	}
}
