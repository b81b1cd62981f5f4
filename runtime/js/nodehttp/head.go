package nodehttp

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/text/encoding/charmap"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// Functions are those that the TypeScript of this directory declares.
var Functions = native.Functions{"nodeHead": parseHead, "nodeStatusTexts": statusTexts}

// maxHead limits the option maxHeaderSize.
const maxHead = 1 << 20

// The values of head.Length that are no length.
const unknown, chunked = -1, -2

// head is the Head of parser.ts. Package net/http would lose the order and the case of the headers.
type head struct {
	Size      int      `json:"size"`
	Method    string   `json:"method,omitempty"`
	URL       string   `json:"url,omitempty"`
	Status    int      `json:"status,omitempty"`
	Reason    string   `json:"reason"`
	Version   string   `json:"version"`
	Headers   []string `json:"headers"`
	Length    int64    `json:"length"`
	KeepAlive bool     `json:"keepAlive"`
	Upgrade   bool     `json:"upgrade"`
}

// fault is the Fault of parser.ts.
type fault struct {
	Code        string `json:"code"`
	Reason      string `json:"reason"`
	BytesParsed int    `json:"bytesParsed"`
	line        int    // the index of the line that is wrong
}

func malformed(code, reason string, line int) *fault {
	return &fault{Code: "HPE_" + code, Reason: reason, line: line}
}

// parseHead gets bytes, whether they begin a response, and a limit. It returns a head or a fault,
// or nothing if the head is incomplete.
func parseHead(c *native.Call) (any, error) {
	given, isResponse, limit := c.Bytes(0), c.Bool(1), min(max(c.Int(2), 0), maxHead)
	allowed := given[:min(len(given), limit)]
	trimmed := bytes.TrimLeft(allowed, "\r\n")
	raw, rest, complete := bytes.Cut(trimmed, []byte("\r\n\r\n"))
	if !complete && len(given) > limit {
		return native.AsJSON(fault{Code: "HPE_HEADER_OVERFLOW", Reason: "Header overflow", BytesParsed: limit})
	}
	text, _ := charmap.ISO8859_1.NewDecoder().String(string(raw)) // it has all bytes
	lines := strings.Split(text, "\r\n")
	h := &head{Size: len(allowed) - len(rest), Length: unknown, Headers: []string{}}
	var wrong *fault
	if complete || strings.Contains(text, "\n") { // another protocol may never send an empty line
		wrong = h.readStart(lines[0], isResponse)
	}
	if complete && wrong == nil {
		wrong = h.readHeaders(lines[1:])
	}
	if wrong != nil {
		wrong.BytesParsed = len(allowed) - len(trimmed)
		for _, line := range lines[:wrong.line] {
			wrong.BytesParsed += utf8.RuneCountInString(line) + len("\r\n")
		}
		return native.AsJSON(wrong)
	}
	if !complete {
		return nil, nil
	}
	return native.AsJSON(h)
}

func (h *head) readStart(line string, isResponse bool) *fault {
	first, rest, _ := strings.Cut(line, " ")
	second, version, _ := strings.Cut(rest, " ")
	if isResponse {
		h.Reason, version = version, first
		if h.Status, _ = strconv.Atoi(second); len(second) != 3 || h.Status < http.StatusContinue {
			return malformed("INVALID_CONSTANT", "Expected HTTP/ and a status", 0)
		}
	} else if h.Method, h.URL = first, second; !httpguts.ValidHeaderFieldName(first) || second == "" {
		return malformed("INVALID_METHOD", "Invalid method encountered", 0)
	}
	major, _, ok := http.ParseHTTPVersion(version)
	isKnown := ok && major == 1 || isResponse && version == "HTTP/0.9"
	if !isKnown || !httpguts.ValidHeaderFieldValue(line) {
		return malformed("INVALID_VERSION", "Invalid HTTP version", 0)
	}
	h.Version = strings.TrimPrefix(version, "HTTP/")
	return nil
}

func (h *head) readHeaders(lines []string) *fault {
	values := map[string][]string{}
	for n, line := range lines {
		name, value, ok := strings.Cut(line, ":")
		if !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return malformed("INVALID_HEADER_TOKEN", "Invalid header token", n+1)
		}
		key, value := strings.ToLower(name), strings.Trim(value, " \t")
		h.Headers, values[key] = append(h.Headers, name, value), append(values[key], value)
	}
	wants := func(token string) bool { return httpguts.HeaderValuesContainsToken(values["connection"], token) }
	h.KeepAlive = !wants("close") && (h.Version > "1.0" || wants("keep-alive"))
	h.Upgrade = wants("upgrade") && values["upgrade"] != nil
	return h.readLength(values["content-length"], values["transfer-encoding"])
}

func (h *head) readLength(lengths, codings []string) *fault {
	line := len(h.Headers) / 2 // the length is known only after the last header
	last := strings.Join(codings, ",")
	last = strings.TrimSpace(last[strings.LastIndex(last, ",")+1:])
	switch {
	case len(lengths) > 1:
		return malformed("UNEXPECTED_CONTENT_LENGTH", "Duplicate Content-Length", line)
	case lengths != nil && codings != nil:
		return malformed("INVALID_TRANSFER_ENCODING", "Transfer-Encoding can't be present with Content-Length", line)
	case strings.EqualFold(last, "chunked"):
		h.Length = chunked
	case codings != nil && h.Method != "":
		return malformed("INVALID_TRANSFER_ENCODING", "Request has invalid `Transfer-Encoding`", line)
	case lengths != nil:
		length, err := strconv.ParseUint(lengths[0], 10, 53)
		if h.Length = int64(length); err != nil {
			return malformed("INVALID_CONTENT_LENGTH", "Invalid character in Content-Length", line)
		}
	}
	return nil
}

func statusTexts(*native.Call) (any, error) {
	// Go has older names for these.
	texts := map[int]string{
		413: "Payload Too Large", 414: "URI Too Long", 416: "Range Not Satisfiable", 418: "I'm a Teapot",
		509: "Bandwidth Limit Exceeded",
	}
	for status := range 600 {
		if text := http.StatusText(status); text != "" && texts[status] == "" {
			texts[status] = text
		}
	}
	return native.AsJSON(texts)
}
