package web

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"io"
	"math"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/rpc"
)

// previewed is how much of a stored text a page shows, in bytes.
const previewed = 64 << 10

// imageType returns the type of an image that can't contain a script, or "".
func imageType(head []byte) string {
	if kind := http.DetectContentType(head); slices.Contains([]string{"image/png", "image/jpeg", "image/gif", "image/webp"}, kind) {
		return kind
	}
	return ""
}

// content shows the beginning of something stored, or sends all of it if the address asks for that.
// The type that a guest has given it doesn't count.
func (v *visit) content(name string, from io.Reader, below ...g.Node) (g.Node, error) {
	head, err := io.ReadAll(io.LimitReader(from, previewed+1))
	if err != nil {
		return nil, err
	}
	if v.query.Has("raw") {
		return v.download(name, imageType(head), func(to io.Writer) error {
			_, err := io.Copy(to, io.MultiReader(bytes.NewReader(head), from))
			return err
		})
	}
	raw, shown := "?raw&"+v.query.Encode(), preformatted(hex.Dump(head[:min(len(head), 256)]))
	if text := shortened(string(head), previewed); imageType(head) != "" {
		shown = h.Img(h.Class("preview"), h.Src(raw), h.Alt("Preview"))
	} else if isText([]byte(text)) {
		shown = preformatted(text)
	}
	return card("content", plain(name), shown, controls(link(raw, "Download"), g.Group(below))), nil
}

// download sends a file that browsers neither show nor run.
func (v *visit) download(name, kind string, write func(io.Writer) error) (g.Node, error) {
	header := v.w.Header()
	header.Set("Content-Type", cmp.Or(kind, "application/octet-stream"))
	header.Set("Content-Disposition",
		mime.FormatMediaType("attachment", map[string]string{"filename": name[strings.LastIndex(name, "/")+1:]}))
	header.Set("Content-Security-Policy", "sandbox; default-src 'none'")
	if err := write(transfer{w: v.w}); err != nil {
		v.s.cfg.Log.WarnContext(v.ctx, "a download from the console is incomplete", "name", v.app.GetName(), "err", err)
		panic(http.ErrAbortHandler) // the browser must not take it for the whole
	}
	return nil, nil
}

// uploadForm has its file last, so that the other fields are known when that arrives.
func uploadForm(address string, fields ...g.Node) g.Node {
	return card("upload", "Upload", form(address, h.EncType("multipart/form-data"), g.Group(fields),
		h.Label(g.Text("File"), h.Input(h.Type("file"), h.Name("file"), h.Required())), button("upload", "Upload")))
}

// upload reads such a form up to its file. That part has a limit of its own, so that it doesn't
// depend on those of Go's parser (CVE-2026-97048).
func (v *visit) upload() (file *multipart.Part, _ error) {
	body := &io.LimitedReader{R: v.r.Body, N: 2 * maxHeader}
	v.r.Body = io.NopCloser(body) // the server closes the original
	parts, err := v.r.MultipartReader()
	for v.r.PostForm = (url.Values{}); err == nil && len(v.r.PostForm) < fewRows; {
		if file, err = parts.NextPart(); err == nil && file.FileName() != "" {
			body.N = math.MaxInt64
			return file, nil
		} else if err == nil {
			var value []byte
			value, err = io.ReadAll(io.LimitReader(file, maxHeader))
			v.r.PostForm.Set(file.FormName(), string(value))
		}
	}
	return nil, rpc.Errorf(rpc.InvalidRequest, "the form has no file; choose one")
}
