package alert

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/controlplane/notify"
	"github.com/wasmatrix/wasmatrix/controlplane/problem"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Formats of receivers.
const webhook, slack, discord, ntfy, mailed, heartbeat = "webhook", "slack", "discord", "ntfy", "mail", "heartbeat"

// Limits of a text in bytes. Discord refuses more than 2,000 characters, ntfy turns more than 4,096
// bytes into an attachment, and Slack advises 4,000 characters.
const discordText, chatText = 1900, 3800

// formatOf checks a URL, and returns the wanted format or else that of the URL's service. Its
// errors don't quote the URL.
func formatOf(address, wanted string) (string, error) {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.Fragment != "" ||
		!slices.Contains([]string{"http", "https", "smtp", "smtps"}, u.Scheme) {
		return "", errors.New("want a URL like https://HOST/PATH or smtp://USER:PASSWORD@HOST?to=ADDRESS; " +
			"in a password, write / ? # % as %2F %3F %23 %25")
	}
	switch host, wanted := strings.ToLower(u.Hostname()), strings.ToLower(strings.TrimSpace(wanted)); {
	case strings.HasPrefix(u.Scheme, "smtp"):
		_, _, err := addressesOf(u)
		if cmp.Or(wanted, mailed) != mailed {
			err = fmt.Errorf("format %.20q needs a URL with http:// or https://", wanted)
		}
		return mailed, err
	case slices.Contains([]string{webhook, slack, discord, ntfy, heartbeat}, wanted):
		return wanted, nil
	case wanted != "":
		return "", fmt.Errorf("format %.20q: want webhook, slack, discord, ntfy or heartbeat; mail needs a URL with smtp://", wanted)
	case host == "hooks.slack.com":
		return slack, nil
	case strings.HasSuffix("."+host, ".discord.com"), host == "discordapp.com":
		return discord, nil
	case strings.HasPrefix(host, "ntfy."):
		return ntfy, nil
	case host == "hc-ping.com":
		return heartbeat, nil
	}
	return webhook, nil
}

// mostPage limits the URL of the status page, in bytes, so that short messages have room for it.
const mostPage = 200

// pageOf checks the URL of the status page, which may be empty, and removes its final slash.
func pageOf(address string) (string, error) {
	if address = strings.TrimSpace(address); address == "" {
		return "", nil
	}
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" ||
		strings.ContainsAny(address, "?#@<>") || len(u.String()) > mostPage {
		return "", errors.New("want the status page as a short URL without a password or a query, like https://status.example.com")
	}
	return strings.TrimRight(u.String(), "/"), nil
}

// message is what a receiver is told at once. A webhook gets it as JSON.
type message struct {
	Cluster string   `json:"cluster"`
	Node    string   `json:"node"`
	Title   string   `json:"title"`
	Text    string   `json:"text"`
	URL     string   `json:"url"` // of the status page
	Began   []linked `json:"began"`
	Ended   []linked `json:"ended"`

	lines []line
}

// linked is a problem with the URL of the page that says more.
type linked struct {
	api.Problem

	URL string `json:"url"`
}

// line is a text that may be from a guest, and an optional link, which isn't.
type line struct{ text, url string }

// messageOf returns the message for some notices, or a test for none.
func (s *Service) messageOf(to *pb.Alert, news []*pb.Notice) message {
	page := cmp.Or(to.GetPage(), s.cfg.Page)
	m := message{
		Cluster: cmp.Or(s.cfg.Metadata.ClusterName(), "wasmatrix"), Node: s.cfg.NodeName, URL: page + "/",
		Began: []linked{}, Ended: []linked{},
	}
	var ends []line
	for _, n := range news {
		p := n.GetProblem()
		one := linked{api.FromProblems(problem.List{p})[0], page + cmp.Or(p.GetLink(), "/")}
		if n.GetEnded() {
			what, _, _ := strings.Cut(oneLine(p.GetText()), ": ")
			ends = append(ends, line{text: fmt.Sprintf("RESOLVED: %s (since %s UTC)", what, p.GetSince().AsTime().Format("Jan 2 15:04"))})
			m.Ended = append(m.Ended, one)
		} else {
			m.Began = append(m.Began, one)
			isCause := func(n *pb.Notice) bool { return !n.GetEnded() && problem.Key(n.GetProblem()) == p.GetCause() }
			if !slices.ContainsFunc(news, isCause) {
				m.lines = append(m.lines, line{strings.ToUpper(p.GetLevel()) + ": " + oneLine(p.GetText()) + s.consequences(p), one.URL})
			}
		}
	}
	if m.lines = append(m.lines, ends...); len(m.lines) == 0 {
		m.lines = []line{{text: "TEST: Problems of this cluster will be reported here"}}
	}
	if len(m.Began) == 0 {
		m.lines[len(m.lines)-1].url = m.URL
	}
	first, _, _ := strings.Cut(m.lines[0].text, "\n")
	m.Title = fmt.Sprintf("[%s] %.100s", m.Cluster, strings.Join(strings.SplitN(first, ": ", 3)[:2], ": "))
	if len(m.lines) > 1 {
		m.Title += fmt.Sprintf(", and %d more", len(m.lines)-1)
	}
	m.Text = m.within(math.MaxInt, unescaped)
	return m
}

// consequences returns a line for each open problem that follows from one.
func (s *Service) consequences(cause *pb.Problem) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var lines strings.Builder
	for _, p := range s.open {
		if p.GetCause() == problem.Key(cause) {
			lines.WriteString("\n- " + oneLine(p.GetText()))
		}
	}
	return lines.String()
}

// oneLine keeps the error of a guest from passing for another problem.
func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), " ")
}

// within returns the text of a message in at most size bytes. It neither escapes nor cuts links.
func (m message) within(size int, escaper *strings.Replacer) string {
	rest := "…\nThe status page lists all problems: " + m.URL
	var all strings.Builder
	all.WriteString(escaper.Replace(fmt.Sprintf("Node %s of cluster %s reports:", m.Node, m.Cluster)))
	for _, l := range m.lines {
		text, link := "\n"+escaper.Replace(l.text), strings.TrimSuffix("\n"+l.url, "\n")
		if room := size - len(rest) - all.Len(); len(text)+len(link) >= room {
			return all.String() + strings.ToValidUTF8(text[:min(len(text), max(room, 1))], "") + rest
		}
		all.WriteString(text + link)
	}
	return all.String()
}

var (
	unescaped      = strings.NewReplacer()
	slackEscaper   = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	discordEscaper = strings.NewReplacer(`\`, `\\`, "[", `\[`, "<", `\<`, "*", `\*`, "_", `\_`, "~", `\~`, "|", `\|`, "`", "\\`")
)

// post makes one attempt over HTTP. No text can mention people or hide a link.
func (s *Service) post(ctx context.Context, to *pb.Alert, m message) error {
	var shape any = m
	switch to.GetFormat() {
	case heartbeat:
		return notify.Send(ctx, s.cfg.Version, http.MethodGet, to.GetUrl(), nil, nil)
	case ntfy:
		header := http.Header{"Title": {mime.BEncoding.Encode("utf-8", m.Title)}, "Content-Type": {"text/plain; charset=utf-8"}}
		header.Set("Click", cmp.Or(m.lines[0].url, m.URL))
		if len(m.Began) > 0 && m.Began[0].Level == problem.Critical {
			header.Set("Priority", "high")
		}
		return notify.Send(ctx, s.cfg.Version, http.MethodPost, to.GetUrl(), header, []byte(m.within(chatText, unescaped)))
	case slack:
		shape = map[string]any{"text": m.within(chatText, slackEscaper), "unfurl_links": false}
	case discord:
		const suppressEmbeds = 1 << 2
		shape = map[string]any{
			"content": m.within(discordText, discordEscaper), "flags": suppressEmbeds,
			"allowed_mentions": map[string][]string{"parse": {}},
		}
	}
	body, err := json.Marshal(shape)
	if err != nil {
		return err
	}
	return notify.Send(ctx, s.cfg.Version, http.MethodPost, to.GetUrl(), http.Header{"Content-Type": {"application/json"}}, body)
}
