package jsobjects

import (
	"errors"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// Describe returns an event as the ObjectEvent of host.ts.
func Describe(r *native.Run, e *objects.Event) []any {
	switch e.Kind {
	case objects.AlarmEvent:
		return []any{int(e.Kind), e.Number, e.Retries}
	case objects.FrameEvent:
		return []any{int(e.Kind), e.Number, valueOf(e.Frame)}
	default:
		body, err := addStream(r, e.Call.Stream)
		if err != nil {
			return []any{int(e.Kind), e.Number, err.Error(), -1}
		}
		return []any{int(e.Kind), e.Number, e.Call.Value, body, e.Call.Caller}
	}
}

func self(_ *native.Call, g *objects.Guest) (any, error) {
	if g.Storage == nil {
		return nil, nil
	}
	about := []string{g.Class.Name, g.ID}
	if g.Name != nil {
		about = append(about, *g.Name)
	}
	return about, nil
}

// reply takes the number of a call and a value. That of an accepted socket, or of a link, may
// follow.
func reply(c *native.Call, g *objects.Guest) (any, error) {
	CheckMemory(c.Run)
	number := c.Int(0)
	m, err := takeMessage(c, 1)
	switch {
	case err != nil:
	case c.Has(2):
		if s := g.Socket(c.Int(2)); s != nil && !s.Returned {
			m.Socket, s.Returned = s, true
		} else {
			err = native.TypeError("the webSocket of the response is closed, or has been returned before")
		}
	case c.Has(3):
		m.Socket, err = takeLink(c.Run, c.Int(3))
	}
	if err == nil {
		g.Reply(number, m)
	}
	return nil, err
}

// longestReason is where the reason for an abort is cut, in bytes.
const longestReason = 4 << 10

// abort doesn't return to the script.
func abort(c *native.Call, g *objects.Guest) (any, error) {
	g.Fail(errors.New(strings.ToValidUTF8(c.Text(0)[:min(len(c.Text(0)), longestReason)], "")))
	return nil, nil
}

func countStreams(c *native.Call, g *objects.Guest) (any, error) {
	g.Streams = max(0, g.Streams+c.Int(0))
	return nil, nil
}

// The limits of hibernating sockets, as at Cloudflare. Our encoding of an attachment of 16 KiB may
// be several times as large.
const (
	mostTags, longestTag = 10, 256
	longestAttachment    = 64 << 10
	longestAutoResponse  = 2048
	// mostUnreturned limits the sockets that have no connection, as no other limit counts them.
	mostUnreturned = 1024
)

// accept adds a socket. Only one that hibernates has a list of tags.
func accept(c *native.Call, g *objects.Guest) (any, error) {
	var tags []string
	if c.Has(0) {
		tags = c.Texts(0)
	}
	if len(tags) > mostTags || slices.ContainsFunc(tags, func(tag string) bool { return len(tag) > longestTag }) {
		return nil, native.Errorf("Error", "a WebSocket can have up to %d tags of %d bytes", mostTags, longestTag)
	}
	waiting := native.State[unreturned](c.Run)
	waiting.guest, waiting.all = g, slices.DeleteFunc(waiting.all, func(s *objects.Accepted) bool { return s.Returned })
	if len(waiting.all) >= mostUnreturned {
		return nil, native.RangeError("%d WebSockets were accepted, but not returned in a response", mostUnreturned)
	}
	s, err := g.Accept(c.Has(0) && g.Storage != nil, tags)
	if err != nil {
		return nil, err
	}
	waiting.all = append(waiting.all, s)
	return s.Number, nil
}

// unreturned has the sockets that no caller may have got yet.
type unreturned struct {
	guest *objects.Guest
	all   []*objects.Accepted
}

// Close forgets them.
func (u *unreturned) Close() {
	for _, s := range u.all {
		if !s.Returned {
			u.guest.Release(s)
		}
	}
}

func listSockets(c *native.Call, g *objects.Guest) (any, error) {
	numbers := []any{}
	for _, s := range g.Hibernating() {
		if !c.Has(0) || slices.Contains(s.Tags, c.Text(0)) {
			numbers = append(numbers, s.Number)
		}
	}
	return numbers, nil
}

// autoResponse returns the two texts, if there are any. A list replaces them first.
func autoResponse(c *native.Call, g *objects.Guest) (any, error) {
	if c.Has(0) {
		switch texts := c.Texts(0); {
		case len(texts) != 2:
			g.SetAutoResponse(nil)
		case max(len(texts[0]), len(texts[1])) > longestAutoResponse:
			return nil, native.RangeError("an automatic response and its request can have %d bytes each", longestAutoResponse)
		default:
			g.SetAutoResponse((*[2]string)(texts))
		}
	}
	if texts := g.AutoResponse(); texts != nil {
		return texts[:], nil
	}
	return nil, nil
}

// withSocket adapts a function whose first argument is an accepted socket. It does nothing for one
// that has ended.
func withSocket(f func(c *native.Call, s *objects.Accepted) (any, error)) native.Function {
	return inGuest(func(c *native.Call, g *objects.Guest) (any, error) {
		if s := g.Socket(c.Int(0)); s != nil {
			return f(c, s)
		}
		return nil, nil
	})
}

func sendFrame(c *native.Call, s *objects.Accepted) (any, error) {
	f, err := frameOf(c, 1)
	if err == nil {
		c.Object.Write(s, f)
	}
	return nil, err
}

func release(c *native.Call, s *objects.Accepted) (any, error) {
	c.Object.Release(s)
	return nil, nil
}

func describe(_ *native.Call, s *objects.Accepted) (any, error) {
	return []any{s.Attachment, s.Tags, s.AutoAnswered.Load()}, nil
}

func attach(c *native.Call, s *objects.Accepted) (any, error) {
	if len(c.Text(1)) > longestAttachment {
		return nil, native.Errorf("Error", "the attachment of a WebSocket is too large: keep it below 16 KiB, and store the rest")
	}
	s.Attachment = c.Text(1)
	return nil, nil
}
