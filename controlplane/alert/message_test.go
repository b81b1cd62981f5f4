package alert

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

func newService(path string) *Service {
	return New(Config{NodeName: "n1", Path: path, Metadata: raftfsm.New(), Log: slog.New(slog.DiscardHandler)})
}

func hostile(count int) []*pb.Notice {
	p := &pb.Problem{Level: problem.Critical, Text: "Zoë's <!channel> [x](y)\r\nBcc: @everyone\n."}
	return slices.Repeat([]*pb.Notice{{Problem: p}}, count)
}

func TestEachServiceGetsItsFormatWithinItsLimit(t *testing.T) {
	s, got := newService(""), make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var shape map[string]any
		if json.Unmarshal(body, &shape) == nil {
			body = fmt.Append(nil, shape)
		}
		_, password, _ := r.BasicAuth()
		got <- fmt.Sprint(r.Method, " ", password, " ", r.Header.Get("Priority"), " ", string(body))
	}))
	defer server.Close()
	for format, c := range map[string]struct {
		most int
		want string
	}{
		slack: {4000, `text:Node n1.*CRITICAL: Zoë's &lt;!channel&gt;.*lists all`}, discord: {2050, `parse:\[\].*\\\[x\]`},
		ntfy: {4096, `^POST tk high Node n1`}, heartbeat: {10, `^GET`}, webhook: {1e6, `began:\[map.*ended:\[\].*and 199 more`},
	} {
		to := &pb.Alert{Format: format, Url: strings.Replace(server.URL, "//", "//:tk@", 1)}
		if err := s.send(t.Context(), to, s.messageOf(hostile(200))); err != nil {
			t.Fatal(err)
		}
		if text := <-got; len(text) > c.most || !regexp.MustCompile("(?s)"+c.want).MatchString(text) {
			t.Errorf("%s gets %d bytes: %.300s", format, len(text), text)
		}
	}
}

func TestFormatFollowsFromTheURLAndErrorsDoNotQuoteIt(t *testing.T) {
	for address, want := range map[string]string{
		"HTTPS://Hooks.Slack.com/services/secret": slack, "https://discord.com/api/webhooks/1/secret": discord, "https://ntfy.sh/a": ntfy,
		"https://hc-ping.com/a": heartbeat, "http://notdiscord.com": webhook, "smtp://me@example.com:secret@host?to=a@example.com": mailed,
		"smtp://me:secret@host": "", "smtp://me:secret#@host?to=a@example.com": "", "host/secret": "", "file:///secret": "",
	} {
		got, err := formatOf(address, "")
		if (err != nil) != (want == "") || err == nil && got != want || strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%s: %q, %v", address, got, err)
		}
	}
}

func TestMessagesArePacedExceptForALostQuorum(t *testing.T) {
	s, to, sent := newService(""), &pb.Alert{}, 0
	tell := func(kind string, n int) {
		s.notices.merge(&pb.Notice{
			At: timestamppb.Now(), Problem: &pb.Problem{Kind: kind, Subject: fmt.Sprint(n), Level: problem.Critical},
		})
		if news, due := s.dueLocked(to, s.senderLocked(to)); due {
			s.sent(to, s.senderLocked(to), news, nil)
			sent++
		}
	}
	for n := range 100 {
		tell(problem.App, n)
	}
	if tell(problem.Quorum, 0); sent != atOnce+1 || s.notices.unheard(to) != nil {
		t.Errorf("%d messages, and %d problems are left", sent, len(s.notices.unheard(to)))
	}
}

func TestVoterKnowsTheReceiversWithoutMetadata(t *testing.T) {
	s := newService(filepath.Join(t.TempDir(), "alerts"))
	s.alerts = &pb.Alerts{Version: 1, All: []*pb.Alert{{Name: "chat", Url: "https://me:secret@host/secret"}}}
	s.notices.merge(&pb.Notice{At: timestamppb.Now()})
	s.save(t.Context())
	if s = newService(s.cfg.Path); len(s.notices.all) != 1 || s.described()[0].GetUrl() != "https://host" {
		t.Error(s.notices.all, s.described())
	}
}

// receiveMail speaks SMTP. It returns the commands and the mail, but only what came over TLS.
func receiveMail(conn net.Conn, secure *tls.Config, mechanism string) (commands, data string) {
	text := textproto.NewConn(conn)
	for answer := "220 ready"; text.PrintfLine("%s", answer) == nil; {
		switch answer {
		case "220 go on":
			conn = tls.Server(conn, secure)
			text, commands = textproto.NewConn(conn), ""
		case "354 go on":
			raw, _ := text.ReadDotBytes()
			data, answer = string(raw), "250 ok"
			continue
		}
		line, err := text.ReadLine()
		if commands += line + ";"; err != nil {
			break
		}
		answer = cmp.Or(map[string]string{
			"EHLO n1": "250-hello\r\n250 AUTH " + mechanism, "STARTTLS": "220 go on", "DATA": "354 go on", "QUIT": "221 bye",
			"AUTH LOGIN": "334 VXNlcg==", "bWU=": "334 UGFzcw==", "cC93": "235 ok", "AUTH PLAIN AG1lAHAvdw==": "235 ok",
		}[line], "250 ok")
		if _, safe := conn.(*tls.Conn); !safe && line != "STARTTLS" {
			answer = "250-hello\r\n250 STARTTLS"
		}
	}
	return commands, data
}

func TestMailArrivesOverTLS(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	roots := x509.NewCertPool()
	roots.AddCert(certified.Certificate())
	for scheme, mechanism := range map[string]string{"smtp": "LOGIN", "smtps": "PLAIN"} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		if scheme == "smtps" {
			ln = tls.NewListener(ln, certified.TLS)
		}
		sent, address := make(chan error, 1), fmt.Sprint(scheme, "://me:p%2Fw@", ln.Addr(), "?to=ops+a@example.com,b@example.com")
		go func() { sent <- sendMail(t.Context(), address, newService("").messageOf(hostile(1)), roots) }()
		conn, _ := ln.Accept()
		defer conn.Close()
		commands, data := receiveMail(conn, certified.TLS, mechanism)
		got, err := mail.ReadMessage(strings.NewReader(data))
		if err := errors.Join(err, <-sent); err != nil {
			t.Fatal(err, commands)
		}
		subject, _ := new(mime.WordDecoder).DecodeHeader(got.Header.Get("Subject"))
		if !strings.Contains(commands, "RCPT TO:<ops+a@example.com>;RCPT TO:<b@") || !strings.Contains(subject, "CRITICAL: Zoë") ||
			got.Header.Get("Bcc") != "" {
			t.Errorf("%s: %s\n%s", scheme, commands, data)
		}
	}
}
