package probe

import (
	"net"
	"testing"
)

func TestTryTellsLinksAndMachinesApart(t *testing.T) {
	for want, reply := range map[string]func(size int) []byte{
		"":                        func(size int) []byte { return answer("b", size) },
		"another machine answers": func(size int) []byte { return answer("c", size) },
		LosesLarge:                func(int) []byte { return answer("b", small) },
	} {
		conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		go func() {
			buf := make([]byte, largeUDP)
			for n, from, err := conn.ReadFrom(buf); err == nil; n, from, err = conn.ReadFrom(buf) {
				_, _ = conn.WriteTo(reply(n), from)
			}
		}()
		at := conn.LocalAddr().(*net.UDPAddr).AddrPort()
		try, got := Try{Addr: at.Addr(), Port: Port{"udp", at.Port()}, ID: "b"}, "nothing"
		for n := 0; n < 10 && got != want; n++ { // a stalled machine gives no answer
			got = try.once()
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
