package cluster

import (
	"bytes"
	"compress/lzw"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// encoded returns a gossip message as memberlist sends it.
func encoded(t testing.TB, kind byte, body any) []byte {
	t.Helper()
	raw := bytes.NewBuffer([]byte{kind})
	if err := codec.NewEncoder(raw, &codec.MsgpackHandle{}).Encode(body); err != nil {
		t.Fatal(err)
	}
	return raw.Bytes()
}

// compressed wraps a gossip message in a compressed one.
func compressed(t testing.TB, message []byte) []byte {
	t.Helper()
	raw := &bytes.Buffer{}
	w := lzw.NewWriter(raw, lzw.LSB, 8)
	if _, err := w.Write(message); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	const compressType = 9
	return encoded(t, compressType, map[string]any{"Algo": 0, "Buf": raw.Bytes()})
}

// compound returns a packet with several messages.
func compound(messages ...[]byte) []byte {
	raw := []byte{compoundType, byte(len(messages))}
	for _, m := range messages {
		raw = append(raw, byte(len(m)>>8), byte(len(m)))
	}
	return append(raw, bytes.Join(messages, nil)...)
}

// Not parallel, because it measures memory.
func TestSmallGossipMessagesDoNotAllocateMuchMemory(t *testing.T) {
	nodes := founded(t, 2)
	addr := gossipAddr(nodes[0].cfg)
	zeros := compressed(t, make([]byte, 30<<20))
	claim := func(nodes, state int) []byte {
		return encoded(t, pushPullType, map[string]any{"Nodes": nodes, "UserStateLen": state, "Join": true})
	}
	for _, attack := range []struct {
		what, network string
		message       []byte
	}{
		{"compressed", "udp", zeros},
		{"compressed twice", "udp", compressed(t, zeros)},
		{"compressed in a compound message", "udp", compound(zeros, zeros)},
		{"compressed", "tcp", zeros},
		{"a list of a million nodes", "tcp", claim(1<<20, 0)},
		{"20 MB of state", "tcp", claim(0, 20<<20)},
		{"a user message of 20 MB", "tcp", encoded(t, 8, map[string]any{"UserMsgLen": 20 << 20})},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		conn, err := net.DialTimeout(attack.network, addr, time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write(attack.message); err != nil {
			t.Fatal(err)
		}
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.CloseWrite()
			_, _ = io.Copy(io.Discard, conn) // returns when the node has dealt with it
		}
		// The node handles packets in order, so it has dealt with the attack when it answers.
		udp, err := net.ResolveUDPAddr("udp", addr)
		if err != nil {
			t.Fatal(err)
		}
		waitFor(t, "an answer", func() string {
			if _, err := nodes[1].gossip.list.Ping(nodes[0].cfg.NodeID, udp); err != nil {
				return err.Error()
			}
			return ""
		})
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; used > 10<<20 {
			t.Errorf("%s over %s: %d bytes made the node allocate %d MB",
				attack.what, attack.network, len(attack.message), used>>20)
		}
		_ = conn.Close()
	}
}

// memberlist 0.6.0 panicked on the compressed message without content, which took the node down.
func TestGossipSurvivesGarbageFromStrangers(t *testing.T) {
	t.Parallel()
	nodes := founded(t, 2)
	addr := gossipAddr(nodes[0].cfg)
	compressed := func(body ...byte) []byte { // memberlist's compress{Algo: lzwAlgo, Buf: body}, in msgpack
		raw := []byte{9, 0x82, 0xa4, 'A', 'l', 'g', 'o', 0, 0xa3, 'B', 'u', 'f', 0xa0 | byte(len(body))}
		return append(raw, body...)
	}
	for _, garbage := range [][]byte{
		compressed(0x01, 0x01), // valid LZW: only the code for the end
		compressed(),
		compressed(0xff, 0xff, 0xff),
		{9}, {0}, {7, 0xff, 0xff}, {6, 0xff}, {10}, {12, 0, 0, 0, 0}, {244, 0xff, 0xff}, {255},
	} {
		for _, network := range []string{"tcp", "udp"} {
			conn, err := net.DialTimeout(network, addr, time.Second)
			if err != nil {
				t.Fatalf("after garbage the node doesn't accept %s: %v", network, err)
			}
			if _, err := conn.Write(garbage); err != nil {
				t.Fatalf("send %x over %s: %v", garbage, network, err)
			}
			if tcp, ok := conn.(*net.TCPConn); ok {
				_ = tcp.CloseWrite()
				_ = tcp.SetReadDeadline(time.Now().Add(time.Second))
				_, _ = tcp.Read(make([]byte, 1)) // returns when the node has dealt with it
			}
			_ = conn.Close()
		}
	}
	udp, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[1].gossip.list.Ping(nodes[0].cfg.NodeID, udp); err != nil {
		t.Errorf("the node doesn't answer over UDP any more: %v", err)
	}
	if _, err := nodes[1].gossip.list.Join([]string{addr}); err != nil {
		t.Errorf("the node doesn't answer over TCP any more: %v", err)
	}
}
