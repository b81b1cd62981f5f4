package alert

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"mime"
	"net"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"net/url"
	"regexp"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// receiveMail speaks SMTP as a strict server does. It takes mail only over TLS.
func receiveMail(conn net.Conn, secure *tls.Config, mechanism string) (data string) {
	text := textproto.NewConn(conn)
	for answer := "220 ready"; text.PrintfLine("%s", answer) == nil; {
		switch answer {
		case "220 go on":
			conn = tls.Server(conn, secure)
			text = textproto.NewConn(conn)
		case "354 go on":
			raw, _ := text.ReadDotBytes()
			data, answer = string(raw), "250 ok"
			continue
		}
		line, err := text.ReadLine()
		if err != nil {
			break
		}
		answer = cmp.Or(map[string]string{
			"EHLO [127.0.0.1]": "250-hello\r\n250 AUTH " + mechanism, "STARTTLS": "220 go on", "DATA": "354 go on", "QUIT": "221 bye",
			"AUTH LOGIN": "334 VXNlcg==", "bWU=": "334 UGFzcw==", "cC93": "235 ok", "AUTH PLAIN AG1lAHAvdw==": "235 ok",
			"MAIL FROM:<ops+a@example.com>": "250 ok", "RCPT TO:<ops+a@example.com>": "250 ok", "RSET": "250 ok",
			"RCPT TO:<busy@example.com>": "450 later",
		}[line], "550 unknown")
		if _, safe := conn.(*tls.Conn); !safe && line != "STARTTLS" {
			answer = "250-hello\r\n250 STARTTLS"
		}
	}
	return data
}

func TestMailReachesTheRecipientsThatAStrictServerAccepts(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	trusted, unknown := x509.NewCertPool(), x509.NewCertPool()
	trusted.AddCert(certified.Certificate())
	const partly = `gone@example.com: 550.* <nil> .*busy@example.com: 450`
	for _, c := range []struct {
		prefix, mechanism string
		roots             *x509.CertPool
		want              string
	}{
		{"smtp://me:p%2Fw@", "LOGIN", trusted, partly},
		{"smtps://me:p%2Fw@", "PLAIN", trusted, partly},
		{"smtp://", "PLAIN", unknown, partly},
		{"smtps://", "PLAIN", unknown, "(.*insecure=true.*unknown authority){3}"},
	} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		if strings.HasPrefix(c.prefix, "smtps") {
			ln = tls.NewListener(ln, certified.TLS)
		}
		to := &pb.Alert{Format: mailed, Url: fmt.Sprint(c.prefix, ln.Addr(), "?to=gone@example.com,ops+a@example.com,busy@example.com")}
		sent, m := make(chan []error, 1), newService("").messageOf(to, hostile(1))
		go func() { sent <- sendMail(t.Context(), to.GetUrl(), recipientsOf(to), m, c.roots) }()
		conn, _ := ln.Accept()
		defer conn.Close()
		data := receiveMail(conn, certified.TLS, c.mechanism)
		if results := fmt.Sprint(<-sent); !regexp.MustCompile(c.want).MatchString(results) {
			t.Fatalf("%s: %s", c.prefix, results)
		}
		if c.want != partly {
			continue
		}
		got, err := mail.ReadMessage(strings.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		subject, _ := new(mime.WordDecoder).DecodeHeader(got.Header.Get("Subject"))
		if subject != m.Title || got.Header.Get("Bcc") != "" || !strings.Contains(data, "https://n1:7402/apps/my_shop") {
			t.Errorf("%s: %s", c.prefix, data)
		}
	}
}

func TestOnlyTheURLTurnsOffTheCheckOfCertificates(t *testing.T) {
	for address, want := range map[string]bool{
		"smtp://localhost": true, "smtp://me:p@127.0.0.2:25": true, "smtp://[::1]": true,
		"smtp://example.com?to=a@example.com&insecure=true": true, "smtps://example.com?insecure=true": true,
		"smtp://example.com": false, "smtp://me:p@localhost.example.com": false, "smtp://192.0.2.1?insecure=false": false,
		"smtps://localhost": false, "smtp://localhost:465": false,
	} {
		if u, err := url.Parse(address); err != nil || skipsVerification(u) != want {
			t.Errorf("%s: want %t (%v)", address, want, err)
		}
	}
}
