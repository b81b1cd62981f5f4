//go:build all

package conversations

import (
	"slices"
	"strings"
	"time"
)

// difference is an aspect in which a process differs from the native server.
type difference struct {
	*conversation

	way             way
	aspect          string
	direct, through outcome
	took            time.Duration
}

func (d difference) in(aspects ...string) bool { return slices.Contains(aspects, d.aspect) }

func (d difference) isAdded() bool { return d.direct[d.aspect] == "" }

func (d difference) ofClient() bool { return strings.HasPrefix(d.aspect, "client ") }

// allowed lists all differences that may occur. The comparison itself ignores the case and the
// order of header names, the text after a status, and how a body is divided into chunks.
var allowed = []struct {
	why     string
	applies func(difference) bool
}{
	{"a node names the client and the request", func(d difference) bool {
		forwarded := strings.HasPrefix(d.aspect, "server header x-forwarded-")
		return d.isAdded() && (forwarded || d.in("server header x-request-id", "client header x-request-id"))
	}},
	{"these headers describe one connection or one moment", func(d difference) bool {
		return d.in("client header connection", "client header keep-alive", "client header date")
	}},
	{"a node states the length of a response that it has whole, and of a POST without a body", func(d difference) bool {
		return d.isAdded() && (d.in("client header content-length") || d.in("server header content-length") && d.pieces == nil)
	}},
	{"package net/http adds Cache-Control to Pragma: no-cache, which means the same", func(d difference) bool {
		return d.in("server header cache-control") && d.isAdded() && d.direct["server header pragma"] != ""
	}},
	{"package net/http removes Content-Type from status 304, which has no body", func(d difference) bool {
		return d.in("client header content-type") && d.direct["client status"] == "304"
	}},
	{"a backslash is escaped, as some servers take it for a slash and routes don't", func(d difference) bool {
		path, _, _ := strings.Cut(d.target, "?")
		return d.in("server target") && d.through[d.aspect] == strings.ReplaceAll(path, `\`, "%5C")+d.target[len(path):]
	}},
	{"with HTTP/2, package net/http hides the header Expect, so a node sends status 100 to be safe", func(d difference) bool {
		return d.way.h2 && (d.in("server header expect") || d.in("client continued") && d.through[d.aspect] != "")
	}},
	{"a node answers with status 502 if the server leaves without a response", func(d difference) bool {
		return d.ofClient() && d.direct["client failure"] == "incomplete" && d.through["client status"] == "502"
	}},
	{"a short body of a known length is read first, so that the request can be repeated", func(d difference) bool {
		return d.isReadFirst() && d.leaves == inRequest && d.through["server requests"] == "0"
	}},
	{"a client that has closed its side counts as gone once the process is silent for a while", func(d difference) bool {
		linger := map[string]time.Duration{onItsNode: 5 * time.Second, throughAnother: time.Second}[d.way.name]
		return d.ofClient() && d.leaves == halfCloses && !d.way.h2 && d.took > linger
	}},
	{"status 100 follows after a second if the process is that slow to refuse a body", func(d difference) bool {
		return d.in("client continued") && d.isAdded() && d.took > time.Second
	}},
}

func (c *conversation) isReadFirst() bool { return !c.chunked && c.bodySize() <= shortBody }
