package objects

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
)

// A service binding sends an HTTP request as a call of the method fetch if it has an entrypoint,
// props or a WebSocket. The node must apply the route's password to those, so it knows this much of
// the values in runtime/js/objects/message.ts:
//
//	["Array", ["fetch", ["Array", [["Request", [state, body, [name, value, ...]]]]], ...]]
//	["Array", [true, ["Response", [state, body, [name, value, ...]]]]]

// Fetch returns the header of the request in a call. isFetch is false only if the call surely is
// of another method: the caller's guest has made the value.
func (c *Call) Fetch() (_ http.Header, isFetch bool) {
	parts := json.RawMessage(c.Value)
	if !strings.HasPrefix(c.Value, " ") { // which marks plain JSON
		if string(element(parts, 0)) != `"Array"` {
			return nil, true
		}
		parts = element(parts, 1)
	}
	var method string
	if json.Unmarshal(element(parts, 0), &method) == nil && method != "fetch" {
		return nil, false
	}
	var list []string
	if raw := element(parts, 1, 1, 0, 1, 2); len(raw) > http.DefaultMaxHeaderBytes || json.Unmarshal(raw, &list) != nil {
		return nil, true
	}
	header := http.Header{}
	for field := range slices.Chunk(list[:len(list)&^1], 2) {
		header.Add(field[0], field[1])
	}
	return header, true
}

// element returns a value in nested arrays, or nil. Each index is at most 2.
func element(raw json.RawMessage, indexes ...int) json.RawMessage {
	for _, n := range indexes {
		var first [3]json.RawMessage
		if json.Unmarshal(raw, &first) != nil {
			return nil
		}
		raw = first[n]
	}
	return raw
}

// Respond answers a call of fetch instead of a guest. header has names in lower case, each followed
// by its value.
func (c *Call) Respond(status int, body string, header ...string) (Message, error) {
	c.Discard()
	state := map[string]any{"status": status, "statusText": http.StatusText(status)}
	value, err := json.Marshal([]any{"Array", []any{true, []any{"Response", []any{state, body, header}}}})
	return Message{Value: string(value)}, err
}
