package web

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// beatEvery is the heartbeat interval of open pages. A page reconnects after three missed
	// beats.
	beatEvery = 2 * time.Second
	// maxDraws limits how many views are rendered at once for open pages, so that they don't slow
	// down a busy node. Other pages wait, and then get the newest state.
	maxDraws = 2
	// restTimes is the minimum pause between two renderings of a page, as a multiple of the time
	// that rendering took.
	restTimes = 4
)

// live keeps an open page up to date with server-sent events. It sends the pieces that differ from
// those that the page already has, then each piece that changes, and new output of the instance on
// the page. The stream survives a change of leader.
func (s *Server) live(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	at, err := url.Parse(query.Get("view"))
	if err != nil {
		s.fail(w, r, rpc.Errorf(rpc.InvalidRequest, "view=%q is not a valid page URL: %w", query.Get("view"), err))
		return
	}
	q, err := s.see(at)
	if err != nil {
		s.fail(w, r, err)
		return
	}
	leave, ok := s.beginStream(w, r)
	if !ok {
		return
	}
	defer leave()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.ending, cancel)()
	defer s.hub.join()()

	logs := make(chan logNews)
	if q.view.name == "instance" {
		following := make(chan struct{})
		go func() {
			defer close(following)
			s.followLog(ctx, q.ref, logs)
		}()
		defer func() { cancel(); <-following }() // wait for the goroutine before the handler returns
	}
	stream := &pageStream{out: eventWriter{w, http.NewResponseController(w)}, has: hashesOf(query.Get("has"))}
	if stream.out.begin() != nil || stream.hello() != nil {
		return
	}
	s.keepUp(ctx, q, stream, logs)
}

// keepUp sends changes until the page disconnects.
func (s *Server) keepUp(ctx context.Context, q question, stream *pageStream, logs <-chan logNews) {
	beat := time.NewTicker(min(beatEvery, s.heartbeat))
	defer beat.Stop()
	rest := time.NewTimer(0) // nothing is rendered until it fires
	defer rest.Stop()
	rested := false
	var shown *moment
	for {
		newest, changed := s.hub.now()
		if rested && newest != nil && newest != shown {
			began := time.Now()
			pieces, err := s.drawFor(ctx, newest, q)
			if err != nil || stream.swap(pieces) != nil {
				return
			}
			shown, rested = newest, false
			rest.Reset(restTimes * time.Since(began))
			continue
		}
		if newest != shown {
			changed = nil // there is already something new to render
		}
		select {
		case <-changed:
		case <-rest.C:
			rested = true
		case news := <-logs:
			if stream.log(news) != nil {
				return
			}
		case <-beat.C:
			if stream.beat() != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// drawFor renders a view, once fewer than maxDraws others are being rendered.
func (s *Server) drawFor(ctx context.Context, m *moment, q question) ([]piece, error) {
	select {
	case s.draws <- struct{}{}:
		defer func() { <-s.draws }()
		return m.draw(q), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// pageStream is the event stream of one open page.
type pageStream struct {
	out eventWriter
	has map[string]string // hash of each piece that the page shows, by name
}

// hashesOf parses the list of pieces that a page already has, as name:hash pairs.
func hashesOf(list string) map[string]string {
	has := map[string]string{}
	for one := range strings.SplitSeq(list, ",") {
		if name, hash, ok := strings.Cut(one, ":"); ok && len(has) < 32 {
			has[name] = hash
		}
	}
	return has
}

func (p *pageStream) hello() error {
	return p.tell("hello", map[string]any{"build": build, "now": time.Now().UTC()})
}

func (p *pageStream) beat() error { return p.tell("beat", map[string]any{"now": time.Now().UTC()}) }

// swap sends the pieces that changed. Pieces with a temporary error keep their old content.
func (p *pageStream) swap(pieces []piece) error {
	var fresh []piece
	for _, one := range pieces {
		if one.passing() || p.has[one.Name] == one.Hash {
			continue
		}
		p.has[one.Name] = one.Hash
		fresh = append(fresh, one)
	}
	if len(fresh) == 0 {
		return nil
	}
	return p.tell("swap", fresh)
}

func (p *pageStream) log(news logNews) error {
	if news.begins != nil {
		return p.tell("log-begin", news.begins)
	}
	return p.tell("log", news.lines)
}

func (p *pageStream) tell(kind string, shape any) error {
	data, err := json.Marshal(shape)
	if err != nil {
		return err
	}
	var batch bytes.Buffer
	batch.WriteString("event: " + kind + "\ndata: ")
	batch.Write(data)
	batch.WriteString("\n\n")
	return p.out.flush(batch.Bytes())
}
