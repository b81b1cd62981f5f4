package websocket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// masked returns a frame of a client.
func masked(op Opcode, final bool, payload string) []byte {
	h := Header{Opcode: op, Final: final, Masked: true, Mask: [4]byte{1, 2, 3, 4}, Length: uint64(len(payload))}
	return h.AppendPayload(h.Append(nil), []byte(payload))
}

// client is the other end of a Conn.
type client struct {
	net.Conn

	t      *testing.T
	frames Assembler
}

func connect(t *testing.T) (*Conn, *client) {
	t.Helper()
	ours, theirs := net.Pipe()
	c := NewConn(ours, nil, false)
	t.Cleanup(c.cut)
	return c, &client{Conn: theirs, t: t}
}

func (c *client) next() (Opcode, []byte) {
	c.t.Helper()
	for {
		if op, payload, ok := c.frames.Next(); ok {
			return op, payload
		}
		b := make([]byte, 1024)
		n, err := c.Read(b)
		if err != nil {
			c.t.Fatalf("the client reads: %v", err)
		}
		c.frames.Add(b[:n])
	}
}

func (c *client) expectClose(want Code) {
	c.t.Helper()
	op, payload := c.next()
	for op == OpPing {
		op, payload = c.next()
	}
	if op != OpClose || ParseClosing(payload).Code != want {
		c.t.Errorf("the client gets opcode %d with %q, want close code %d", op, payload, want)
	}
}

// guestReads returns a channel with all that the guest reads.
func guestReads(c *Conn) <-chan []byte {
	all := make(chan []byte, 1)
	go func() {
		b, _ := io.ReadAll(c)
		all <- b
	}()
	return all
}

func TestAcceptanceHasTheProofOfTheRFC(t *testing.T) {
	request := http.Header{KeyHeader: {"dGhlIHNhbXBsZSBub25jZQ=="}, VersionHeader: {"13"}}
	got := string(Acceptance(request, http.Header{}))
	if !Valid(request) || !strings.Contains(got, ": s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n") {
		t.Errorf("valid: %v; the response is %q", Valid(request), got)
	}
}

func TestFramesThatBreakARuleCloseBothEndsWithItsCode(t *testing.T) {
	half := masked(OpBinary, false, strings.Repeat("x", MaxMessage/2))
	for name, c := range map[string]struct {
		valid, invalid []byte
		want           Code
	}{
		"not masked":          {nil, Frame(OpText, []byte("hi")), ProtocolError},
		"reserved opcode":     {nil, masked(3, true, ""), ProtocolError},
		"reserved bits":       {nil, Header{Opcode: OpText, Final: true, Masked: true, Reserved: 0x40}.Append(nil), ProtocolError},
		"long ping":           {nil, masked(OpPing, true, strings.Repeat("x", 126)), ProtocolError},
		"fragmented ping":     {nil, masked(OpPing, false, ""), ProtocolError},
		"half a close code":   {nil, masked(OpClose, true, "x"), ProtocolError},
		"lonely continuation": {masked(OpText, true, "a"), masked(OpContinuation, true, "b"), ProtocolError},
		"interleaved":         {masked(OpText, false, "a"), masked(OpText, true, "b"), ProtocolError},
		"endless frame":       {nil, Header{Opcode: OpText, Masked: true, Length: 1<<64 - 1}.Append(nil), TooBig},
		"many fragments":      {half, Header{Masked: true, Length: MaxMessage/2 + 1}.Append(nil), TooBig},
	} {
		t.Run(name, func(t *testing.T) {
			conn, client := connect(t)
			read := guestReads(conn)
			if _, err := client.Write(slices.Concat(c.valid, c.invalid)); err != nil {
				t.Fatal(err)
			}
			client.expectClose(c.want)
			last, passed := bytes.CutPrefix(<-read, c.valid)
			if h, size := ParseHeader(last); !passed || h.Opcode != OpClose || ParseClosing(last[size:]).Code != c.want {
				t.Errorf("the guest reads %.40q", last)
			}
			if conn.Violation() == nil || conn.Code() != c.want {
				t.Errorf("the connection has ended with %d: %v", conn.Code(), conn.Violation())
			}
		})
	}
}

func TestIdleClientLastsWhileItAnswersPings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, client := connect(t)
		read := guestReads(conn)
		for began := time.Now(); time.Since(began) < time.Hour; {
			op, payload := client.next()
			if _, err := client.Write(masked(OpPong, true, string(payload))); op != OpPing || err != nil {
				t.Fatalf("after %s: opcode %d, %v", time.Since(began), op, err)
			}
		}
		own := masked(OpPong, true, "for the guest")
		_, _ = client.Write(own)
		began := time.Now()
		client.expectClose(GoingAway)
		if took := time.Since(began); took < time.Minute || took > 80*time.Second {
			t.Errorf("a silent client is closed after %s", took)
		}
		if got := <-read; !bytes.Equal(got, own) {
			t.Errorf("the guest reads %q, want only its own pong", got)
		}
	})
}

func TestClientThatTakesNothingIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, _ := connect(t)
		began := time.Now()
		_, err := conn.Write(Frame(OpText, []byte("hello")))
		if took := time.Since(began); err == nil || took != time.Minute || !errors.Is(conn.Violation(), errStalled) {
			t.Errorf("after %s: %v, %v", took, err, conn.Violation())
		}
	})
}

func TestCloseFrameWaitsForTheEndOfTheGuestsFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, client := connect(t)
		read, frame := guestReads(conn), Frame(OpText, []byte("a whole message"))
		go func() {
			_, _ = conn.Write(frame[:1])
			_, _ = conn.Write(frame[1:5])
			conn.End(Closing{Code: Restart})
			synctest.Wait()
			if _, err := conn.Write(slices.Concat(frame[5:], frame)); err != nil {
				t.Errorf("a write after the close frame: %v", err)
			}
		}()
		if _, payload := client.next(); string(payload) != "a whole message" {
			t.Errorf("the client gets %q", payload)
		}
		client.expectClose(Restart)
		last := slices.Concat(masked(OpText, true, "under way"), masked(OpClose, true, ""))
		_, _ = client.Write(last)
		if got := <-read; !bytes.Equal(got, last) {
			t.Errorf("the guest reads %q", got)
		}
		began := time.Now()
		_ = conn.Close()
		if rest, _ := io.ReadAll(client); len(rest) > 0 || time.Since(began) > 0 {
			t.Errorf("the connection ends after %s, with %q", time.Since(began), rest)
		}
	})
}

func TestGuestThatEndsBadlyLooksLikeAnInternalError(t *testing.T) {
	for name, end := range map[string]func(*Conn){
		"without a close frame": func(c *Conn) { _ = c.Close() },
		"with an invalid frame": func(c *Conn) { _, _ = c.Write(masked(OpText, true, "hi")) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn, client := connect(t)
				began := time.Now()
				go end(conn)
				client.expectClose(InternalError)
				if <-conn.Context().Done(); time.Since(began) != closeWithin {
					t.Errorf("a client that doesn't answer is cut off after %s", time.Since(began))
				}
			})
		})
	}
}

func TestSendAwaySpreadsClientsOverItsTime(t *testing.T) {
	for count, want := range map[int]time.Duration{11: 100 * time.Millisecond, 1000: 4995 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			began, conns, closed := time.Now(), make([]*Conn, count), make(chan time.Duration, count)
			for n := range conns {
				conn, client := connect(t)
				conns[n] = conn
				go func() {
					client.expectClose(Restart)
					closed <- time.Since(began)
				}()
			}
			SendAway(conns, 5*time.Second, Closing{Code: Restart})
			for n := range count {
				if at := <-closed; at != want*time.Duration(n)/time.Duration(count-1) {
					t.Fatalf("client %d of %d is sent away after %s", n, count, at)
				}
			}
		})
	}
}

// recorded is a connection whose client has sent everything.
type recorded struct {
	net.Conn

	from io.Reader
	to   bytes.Buffer
}

func (r *recorded) Read(b []byte) (int, error)       { return r.from.Read(b) }
func (r *recorded) Write(b []byte) (int, error)      { return r.to.Write(b) }
func (r *recorded) Close() error                     { return nil }
func (r *recorded) SetWriteDeadline(time.Time) error { return nil }

// FuzzFrames takes the same bytes from a client and from a guest. However they are split, the other
// side gets the same: a part of them, and perhaps a close frame.
func FuzzFrames(f *testing.F) {
	long := strings.Repeat("c", 300)
	f.Add(slices.Concat(masked(OpText, false, "a"), masked(OpPing, true, "b"), masked(OpContinuation, true, long)))
	f.Add(slices.Concat(masked(OpClose, true, "\x03\xe8bye"), masked(OpText, true, "late")))
	f.Add(slices.Concat(Frame(OpBinary, make([]byte, 200)), Frame(OpClose, nil), Frame(OpPing, nil)))
	f.Add(Header{Opcode: OpText, Masked: true, Length: 1 << 63}.Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		read := func(from io.Reader) []byte {
			c := NewConn(&recorded{from: from}, nil, true)
			defer c.cut()
			got, _ := io.ReadAll(c)
			return got
		}
		write := func(size int) []byte {
			raw := &recorded{}
			c := NewConn(raw, nil, true)
			for part := range slices.Chunk(data, size) {
				if n, err := c.Write(part); n != len(part) || err != nil {
					t.Fatalf("wrote %d of %d bytes: %v", n, len(part), err)
				}
			}
			c.cut()
			c.writing.Lock()
			defer c.writing.Unlock()
			return bytes.Clone(raw.to.Bytes())
		}
		checkPassed(t, data, read(bytes.NewReader(data)), read(iotest.OneByteReader(bytes.NewReader(data))))
		checkPassed(t, data, write(len(data)+1), write(1))
	})
}

func checkPassed(t *testing.T, sent, whole, split []byte) {
	t.Helper()
	if !bytes.Equal(whole, split) {
		t.Fatalf("at once: %q; byte by byte: %q", whole, split)
	}
	var frames Assembler
	frames.Add(whole)
	for closed := false; ; {
		before := len(frames.pending)
		op, _, ok := frames.Next()
		switch {
		case closed && before > 0:
			t.Fatalf("bytes follow the close frame in %q", whole)
		case !ok && !closed && !bytes.HasPrefix(sent, whole):
			t.Fatalf("%q has become %q", sent, whole)
		case !ok:
			return
		}
		closed = op == OpClose
	}
}
