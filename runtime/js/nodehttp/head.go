package nodehttp

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"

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
	Minor     int      `json:"minor"`
	Headers   []string `json:"headers"`
	Length    int64    `json:"length"`
	KeepAlive bool     `json:"keepAlive"`
	Upgrade   bool     `json:"upgrade"`
}

func malformed(code, what string) error { return native.Coded("HPE_"+code, "Parse Error: %s", what) }

// parseHead gets bytes, whether they begin a response, and a limit. It returns nothing if the head
// is incomplete.
func parseHead(c *native.Call) (any, error) {
	given, isResponse, limit := c.Bytes(0), c.Bool(1), min(max(c.Int(2), 0), maxHead)
	allowed := given[:min(len(given), limit)]
	raw, rest, complete := bytes.Cut(bytes.TrimLeft(allowed, "\r\n"), []byte("\r\n\r\n"))
	if !complete && len(given) > limit {
		return nil, malformed("HEADER_OVERFLOW", "Header overflow")
	}
	text, _ := charmap.ISO8859_1.NewDecoder().String(string(raw)) // it has all bytes
	lines := strings.Split(text, "\r\n")
	h := &head{Size: len(allowed) - len(rest), Length: unknown, Headers: []string{}}
	if complete || strings.Contains(text, "\n") { // another protocol may never send an empty line
		if err := h.readStart(lines[0], isResponse); err != nil {
			return nil, err
		}
	}
	if !complete {
		return nil, nil
	}
	if err := h.readHeaders(lines[1:]); err != nil {
		return nil, err
	}
	return native.AsJSON(h)
}

func (h *head) readStart(line string, isResponse bool) error {
	first, rest, _ := strings.Cut(line, " ")
	second, version, _ := strings.Cut(rest, " ")
	if isResponse {
		h.Reason, version = version, first
		if h.Status, _ = strconv.Atoi(second); len(second) != 3 || h.Status < http.StatusContinue {
			return malformed("INVALID_CONSTANT", "Expected HTTP/ and a status")
		}
	} else if h.Method, h.URL = first, second; !httpguts.ValidHeaderFieldName(first) || second == "" {
		return malformed("INVALID_METHOD", "Invalid method encountered")
	}
	major, minor, ok := http.ParseHTTPVersion(version)
	if h.Minor = minor; !ok || major != 1 || !httpguts.ValidHeaderFieldValue(line) {
		return malformed("INVALID_VERSION", "Invalid HTTP version")
	}
	return nil
}

func (h *head) readHeaders(lines []string) error {
	values := map[string][]string{}
	for _, line := range lines {
		name, value, ok := strings.Cut(line, ":")
		if !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return malformed("INVALID_HEADER_TOKEN", "Invalid header token")
		}
		key, value := strings.ToLower(name), strings.Trim(value, " \t")
		h.Headers, values[key] = append(h.Headers, name, value), append(values[key], value)
	}
	wants := func(token string) bool { return httpguts.HeaderValuesContainsToken(values["connection"], token) }
	h.KeepAlive = !wants("close") && (h.Minor > 0 || wants("keep-alive"))
	h.Upgrade = wants("upgrade") && values["upgrade"] != nil
	return h.readLength(values["content-length"], values["transfer-encoding"])
}

func (h *head) readLength(lengths, codings []string) error {
	last := strings.Join(codings, ",")
	last = strings.TrimSpace(last[strings.LastIndex(last, ",")+1:])
	switch {
	case len(lengths) > 1, lengths != nil && codings != nil:
		return malformed("UNEXPECTED_CONTENT_LENGTH", "Duplicate Content-Length, or one beside Transfer-Encoding")
	case strings.EqualFold(last, "chunked"):
		h.Length = chunked
	case codings != nil && h.Method != "":
		return malformed("INVALID_TRANSFER_ENCODING", "Request has invalid `Transfer-Encoding`")
	case lengths != nil:
		length, err := strconv.ParseUint(lengths[0], 10, 53)
		if h.Length = int64(length); err != nil {
			return malformed("INVALID_CONTENT_LENGTH", "Invalid character in Content-Length")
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
