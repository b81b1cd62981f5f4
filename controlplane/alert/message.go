package alert

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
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

// message is what a receiver is told at once. A webhook gets it as JSON.
type message struct {
	Cluster string        `json:"cluster"`
	Node    string        `json:"node"`
	Title   string        `json:"title"`
	Text    string        `json:"text"`
	Began   []api.Problem `json:"began"`
	Ended   []api.Problem `json:"ended"`
}

// messageOf returns the message for some notices, or a test for none.
func (s *Service) messageOf(news []*pb.Notice) message {
	var began, ended problem.List
	for _, n := range news {
		if n.GetEnded() {
			ended = append(ended, n.GetProblem())
		} else {
			began = append(began, n.GetProblem())
		}
	}
	m := message{
		Cluster: cmp.Or(s.cfg.Metadata.ClusterName(), "wasmatrix"), Node: s.cfg.NodeName,
		Began: api.FromProblems(began), Ended: api.FromProblems(ended),
	}
	var lines []string
	for _, p := range began {
		lines = append(lines, strings.ToUpper(p.GetLevel())+": "+oneLine(p.GetText()))
	}
	for _, p := range ended {
		what, _, _ := strings.Cut(oneLine(p.GetText()), ": ")
		lines = append(lines, fmt.Sprintf("RESOLVED: %s (since %s UTC)", what, p.GetSince().AsTime().Format("Jan 2 15:04")))
	}
	if lines == nil {
		lines = []string{"TEST: Problems of this cluster will be reported here"}
	}
	m.Title = fmt.Sprintf("[%s] %.100s", m.Cluster, strings.Join(strings.SplitN(lines[0], ": ", 3)[:2], ": "))
	if len(lines) > 1 {
		m.Title += fmt.Sprintf(", and %d more", len(lines)-1)
	}
	m.Text = fmt.Sprintf("Node %s of cluster %s reports:\n%s", m.Node, m.Cluster, strings.Join(lines, "\n"))
	return m
}

// oneLine keeps the error of a guest from passing for another problem.
func oneLine(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), " ")
}

// within shortens a text to about a size.
func within(text string, size int) string {
	if len(text) <= size {
		return text
	}
	return strings.ToValidUTF8(text[:size], "") + "…\nwasmatrix status --check lists all problems."
}

var (
	slackEscaper   = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	discordEscaper = strings.NewReplacer(`\`, `\\`, "[", `\[`, "<", `\<`, "*", `\*`, "_", `\_`, "~", `\~`, "|", `\|`, "`", "\\`")
)

// send makes one attempt. No text can mention people or hide a link.
func (s *Service) send(ctx context.Context, to *pb.Alert, m message) error {
	var shape any = m
	switch to.GetFormat() {
	case mailed:
		return sendMail(ctx, to.GetUrl(), m, nil)
	case heartbeat:
		return notify.Send(ctx, s.cfg.Version, http.MethodGet, to.GetUrl(), nil, nil)
	case ntfy:
		header := http.Header{"Title": {mime.BEncoding.Encode("utf-8", m.Title)}, "Content-Type": {"text/plain; charset=utf-8"}}
		if len(m.Began) > 0 && m.Began[0].Level == problem.Critical {
			header.Set("Priority", "high")
		}
		return notify.Send(ctx, s.cfg.Version, http.MethodPost, to.GetUrl(), header, []byte(within(m.Text, chatText)))
	case slack:
		shape = map[string]any{"text": within(slackEscaper.Replace(m.Text), chatText), "unfurl_links": false}
	case discord:
		const suppressEmbeds = 1 << 2
		shape = map[string]any{
			"content": within(discordEscaper.Replace(m.Text), discordText), "flags": suppressEmbeds,
			"allowed_mentions": map[string][]string{"parse": {}},
		}
	}
	body, err := json.Marshal(shape)
	if err != nil {
		return err
	}
	return notify.Send(ctx, s.cfg.Version, http.MethodPost, to.GetUrl(), http.Header{"Content-Type": {"application/json"}}, body)
}
