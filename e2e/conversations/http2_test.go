//go:build all

package conversations

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	stream      = 1
	frameSize   = 16 << 10
	firstWindow = 65_535
)

var errEnded = errors.New("the stream has ended")

// oneStream is a wire for HTTP/2. Package net/http would change paths, and can't leave at a chosen
// moment.
type oneStream struct {
	conn   net.Conn
	frames *http2.Framer
	resets bool

	trailer http.Header
	data    []byte // that Read has not returned yet
	atEnd   bool   // of the response

	mu      sync.Mutex // held while a frame is written, and guards the fields below
	changed sync.Cond
	room    [2]int // for data: on the connection, and on the stream
	pinged  bool
	ended   bool // nothing more is read
	encoded bytes.Buffer
	encoder *hpack.Encoder
}

func newHTTP2(conn net.Conn, from io.Reader, window uint32, resets bool) (*oneStream, error) {
	w := &oneStream{conn: conn, frames: http2.NewFramer(conn, from), resets: resets, room: [2]int{firstWindow, firstWindow}}
	w.changed.L, w.encoder, w.frames.ReadMetaHeaders = &w.mu, hpack.NewEncoder(&w.encoded), hpack.NewDecoder(4096, nil)
	if _, err := io.WriteString(conn, http2.ClientPreface); err != nil {
		return nil, err
	}
	if err := w.frames.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: window}); err != nil {
		return nil, err
	}
	return w, w.frames.WriteWindowUpdate(0, window)
}

func (w *oneStream) sendHead(method, target, host string, header []field, hasBody bool) error {
	header = slices.DeleteFunc(header, func(f field) bool { return f.name == "Transfer-Encoding" })
	pseudo := []field{{":method", method}, {":scheme", "http"}, {":authority", host}, {":path", target}}
	return w.sendFields(append(pseudo, header...), !hasBody)
}

func (w *oneStream) sendFields(fields []field, last bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range fields {
		if err := w.encoder.WriteField(hpack.HeaderField{Name: strings.ToLower(f.name), Value: f.value}); err != nil {
			return err
		}
	}
	first := w.encoded.Next(frameSize)
	err := w.frames.WriteHeaders(http2.HeadersFrameParam{
		StreamID: stream, BlockFragment: first, EndStream: last, EndHeaders: w.encoded.Len() == 0,
	})
	for err == nil && w.encoded.Len() > 0 {
		next := w.encoded.Next(frameSize)
		err = w.frames.WriteContinuation(stream, w.encoded.Len() == 0, next)
	}
	return err
}

func (w *oneStream) sendPiece(p []byte) error {
	for len(p) > 0 {
		n, err := w.sendFrame(p)
		if err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

func (w *oneStream) sendFrame(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for min(w.room[0], w.room[stream]) <= 0 && !w.ended {
		w.changed.Wait()
	}
	if w.ended {
		return 0, errEnded
	}
	n := min(len(p), frameSize, w.room[0], w.room[stream])
	w.room[0] -= n
	w.room[stream] -= n
	return n, w.frames.WriteData(stream, false, p[:n])
}

func (w *oneStream) sendEnd(trailers []field) error {
	if trailers != nil {
		return w.sendFields(trailers, true)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.frames.WriteData(stream, true, nil)
}

// next returns the next frame of the response.
func (w *oneStream) next() (http2.Frame, error) {
	for {
		frame, err := w.frames.ReadFrame()
		w.mu.Lock()
		wanted := false
		if err == nil {
			wanted, err = w.handleLocked(frame)
		}
		w.ended = err != nil || w.atEnd
		w.changed.Broadcast()
		w.mu.Unlock()
		if wanted || err != nil {
			return frame, err
		}
	}
}

func (w *oneStream) handleLocked(frame http2.Frame) (wanted bool, _ error) {
	switch f := frame.(type) {
	case *http2.MetaHeadersFrame:
		w.atEnd = f.StreamEnded()
		return true, nil
	case *http2.DataFrame:
		if w.atEnd = f.StreamEnded(); f.Length > 0 && !w.atEnd {
			return true, errors.Join(w.frames.WriteWindowUpdate(0, f.Length), w.frames.WriteWindowUpdate(stream, f.Length))
		}
		return true, nil
	case *http2.SettingsFrame:
		if size, given := f.Value(http2.SettingInitialWindowSize); given {
			w.room[stream] += int(size) - firstWindow
		}
		if !f.IsAck() {
			return false, w.frames.WriteSettingsAck()
		}
	case *http2.WindowUpdateFrame:
		w.room[f.StreamID] += int(f.Increment)
	case *http2.PingFrame:
		w.pinged = true
	case *http2.RSTStreamFrame:
		return false, errEnded
	}
	return false, nil
}

func headerOf(f *http2.MetaHeadersFrame) http.Header {
	h := http.Header{}
	for _, one := range f.RegularFields() {
		h.Add(one.Name, one.Value)
	}
	return h
}

func (w *oneStream) readHead() (*http.Response, error) {
	frame, err := w.next()
	if err != nil {
		return nil, err
	}
	head, ok := frame.(*http2.MetaHeadersFrame)
	if !ok {
		return nil, errors.New("data before the head")
	}
	w.trailer = http.Header{}
	resp := &http.Response{Header: headerOf(head), Trailer: w.trailer, Body: io.NopCloser(w)}
	resp.StatusCode, err = strconv.Atoi(head.PseudoValue("status"))
	return resp, err
}

// Read reads the body of the response.
func (w *oneStream) Read(p []byte) (int, error) {
	for len(w.data) == 0 {
		if w.atEnd {
			return 0, io.EOF
		}
		frame, err := w.next()
		if errors.Is(err, io.EOF) {
			return 0, io.ErrUnexpectedEOF
		} else if err != nil {
			return 0, err
		}
		switch f := frame.(type) {
		case *http2.DataFrame:
			w.data = f.Data()
		case *http2.MetaHeadersFrame:
			for _, one := range f.RegularFields() {
				w.trailer.Add(one.Name, one.Value)
			}
		}
	}
	n := copy(p, w.data)
	w.data = w.data[n:]
	return n, nil
}

// leave waits for the answer to a ping first. Closing with unread frames would reset the
// connection, and discard what the kernel has not sent yet.
func (w *oneStream) leave() {
	defer w.conn.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.resets && w.frames.WriteRSTStream(stream, http2.ErrCodeCancel) != nil || w.frames.WritePing(false, [8]byte{}) != nil {
		return
	}
	for !w.pinged && !w.ended {
		w.changed.Wait()
	}
}
