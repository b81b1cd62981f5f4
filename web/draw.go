package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"io/fs"
	"regexp"
	"time"

	g "maragu.dev/gomponents"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/rpc"
)

var (
	//go:embed page
	files embed.FS

	// build is a hash of the page files. An open page reloads when it reconnects to a node with
	// another build.
	build = digestOf(files)
)

// piece is a rendered part of a view.
type piece struct {
	Name string `json:"name"`
	HTML string `json:"html"`
	// Hash identifies the content, without relative times, which the page updates itself.
	Hash string `json:"hash"`

	problem error
}

// frame is the data of a complete page.
type frame struct {
	question

	Build, Node, Version string
	Title                string
	Cluster              string // cluster name, if known
	Now                  time.Time
	Pieces               []piece
	Log                  *logShown // only in the view of one instance
	Nodes                []api.Member
	Components           []api.Component // only in the view of an app
	SignIn               *signIn         // only in the view that asks for a token
	Tabs                 g.Node          // only in the views of an app
	Actions              g.Node          // only in the views of an app and of a node
	Body                 g.Node          // only in the console, whose pages have no pieces
}

// draw renders all pieces of a view. Pages with the same URL share the result.
func (m *moment) draw(q question) []piece {
	pieces, _ := m.drawn.get(q.URL(), func() ([]piece, error) {
		var all []piece
		said := map[string]bool{}
		for _, p := range q.view.pieces {
			drawn := m.drawPart(p, q)
			if drawn.problem != nil && said[drawn.Hash] {
				drawn.HTML, drawn.Hash = "", hashOf(nil) // show the same error only once
			}
			said[drawn.Hash] = true
			all = append(all, drawn)
		}
		return all, nil
	})
	return pieces
}

func (m *moment) drawPart(p part, q question) piece {
	show, problem := p.load(m, q)
	if problem != nil {
		show = func() g.Node { return showProblem(problem) }
	}
	html, err := render(show)
	if err != nil {
		m.s.cfg.Log.Error("rendering a part of the status page failed", "component", p.name, "err", err)
		return piece{Name: p.name, problem: err}
	}
	return piece{Name: p.name, HTML: string(html), Hash: hashOf(html), problem: problem}
}

// render returns the HTML of a node. A mistake in a page must not end the process.
func render(show func() g.Node) (html []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	var out bytes.Buffer
	err = g.Group{show()}.Render(&out)
	return out.Bytes(), err
}

// passing reports whether the piece has a temporary error. An open page then keeps the old content.
func (p piece) passing() bool {
	return p.problem != nil &&
		(rpc.Retryable(p.problem) || rpc.CodeOf(p.problem) == rpc.Timeout || rpc.CodeOf(p.problem) == rpc.ResourceExhausted)
}

// counted matches relative times, which the page updates itself.
var counted = regexp.MustCompile(`(data-ago>)[^<]*`)

func hashOf(html []byte) string {
	sum := sha256.Sum256(counted.ReplaceAll(html, []byte("$1")))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

func digestOf(files fs.FS) string {
	all := sha256.New()
	err := fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, path)
		all.Write(content)
		return err
	})
	if err != nil {
		panic(err) // the files are embedded
	}
	return base64.RawURLEncoding.EncodeToString(all.Sum(nil)[:9])
}
