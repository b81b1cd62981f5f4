package alert

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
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
	return New(Config{NodeName: "n1", Page: "https://n1:7402", Path: path, Metadata: raftfsm.New(), Log: slog.New(slog.DiscardHandler)})
}

func hostile(count int) []*pb.Notice {
	p := &pb.Problem{Level: problem.Critical, Link: "/apps/my_shop", Text: "Zoë's <!channel> [x](y)\r\nBcc: @everyone\n."}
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
		got <- fmt.Sprint(r.Method, " ", password, " ", r.Header.Get("Priority"), " ", r.Header.Get("Click"), " ", string(body))
	}))
	defer server.Close()
	for format, c := range map[string]struct {
		most int
		want string
	}{
		slack: {4000, `text:Node n1.*CRITICAL: Zoë's &lt;!channel&gt;.*lists all`}, discord: {2050, `parse:\[\].*\\\[x\]`},
		ntfy: {4096, `^POST tk high \S+my_shop Node n1`}, heartbeat: {10, `^GET`},
		webhook: {1e6, `began:\[map.*ended:\[\].*and 199 more`},
	} {
		to := &pb.Alert{Format: format, Url: strings.Replace(server.URL, "//", "//:tk@", 1)}
		if err := s.post(t.Context(), to, s.messageOf(to, hostile(200))); err != nil {
			t.Fatal(err)
		}
		text := <-got
		if format != heartbeat && !strings.Contains(text, "\nhttps://n1:7402/apps/my_shop\n") {
			t.Errorf("%s gets no link: %.300s", format, text)
		}
		if len(text) > c.most || !regexp.MustCompile("(?s)"+c.want).MatchString(text) {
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

func TestVoterKnowsTheReceiversWithoutMetadata(t *testing.T) {
	s := newService(filepath.Join(t.TempDir(), "alerts"))
	s.alerts = &pb.Alerts{Version: 1, All: []*pb.Alert{{Name: "chat", Url: "https://me:secret@host/secret"}}}
	s.notices.merge(&pb.Notice{At: timestamppb.Now()})
	s.save(t.Context())
	if s = newService(s.cfg.Path); len(s.notices.all) != 1 || s.described()[0].GetUrl() != "https://host" {
		t.Error(s.notices.all, s.described())
	}
}

func TestEveryMessageLinksToTheGivenPage(t *testing.T) {
	page, err := pageOf(" HTTPS://status.example.com/ ")
	if err != nil {
		t.Fatal(err)
	}
	long := &pb.Notice{Problem: &pb.Problem{Text: strings.Repeat("ä_", 2000)}}
	for _, news := range [][]*pb.Notice{nil, {{Ended: true}}, {{}}, {long}, hostile(200)} {
		text := newService("").messageOf(&pb.Alert{Page: page}, news).within(discordText, discordEscaper)
		if len(text) > discordText || !strings.HasSuffix(text, "https://status.example.com/") {
			t.Errorf("%d bytes: %s", len(text), text)
		}
	}
	for _, bad := range []string{"status.example.com", "https://me:secret@host", "https://host/?a", "ftp://host"} {
		if _, err := pageOf(bad); err == nil {
			t.Errorf("%s is accepted", bad)
		}
	}
}
