package zone

import (
	"fmt"
	"net"
	"sync"
	"testing"

	"github.com/miekg/dns"
)

// answeredBy returns the access to a local server that answers one message.
func answeredBy(t *testing.T, edit func(answer *dns.Msg, request *dns.TSIG)) *Access {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		raw, err := ln.Accept()
		if err != nil {
			return
		}
		defer raw.Close()
		conn := &dns.Conn{Conn: raw, TsigSecret: map[string]string{"key.": "c2VjcmV0"}}
		request, err := conn.ReadMsg()
		if err == nil {
			answer := new(dns.Msg).SetReply(request)
			edit(answer, request.IsTsig())
			err = conn.WriteMsg(answer)
		}
		if err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { _ = ln.Close(); serving.Wait() })
	a, err := Open(fmt.Sprintf("rfc2136://key@%s/%s", ln.Addr(), example), "c2VjcmV0")
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestUpdateCountsOnlyWithASignedSuccess(t *testing.T) {
	for want, edit := range map[string]func(*dns.Msg, *dns.TSIG){
		"isn't signed":       func(*dns.Msg, *dns.TSIG) {},
		"it answers REFUSED": func(answer *dns.Msg, _ *dns.TSIG) { answer.Rcode = dns.RcodeRefused },
		"its clock differs": func(answer *dns.Msg, signature *dns.TSIG) {
			answer.Rcode, answer.Extra, signature.Error = dns.RcodeNotAuth, []dns.RR{signature}, dns.RcodeBadTime
		},
	} {
		wantError(t, answeredBy(t, edit).Add(t.Context(), example, Record{Name: example, Type: "TXT"}), want)
	}
}
