package web

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf8"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/capability"
)

// form returns a form that changes something. An empty address is that of the page.
func form(address string, parts ...g.Node) g.Node {
	return h.Form(h.Class("controls"), h.Method("post"), g.If(address != "", h.Action(address)), g.Group(parts))
}

func filterForm(parts ...g.Node) g.Node {
	return h.Form(h.Class("controls"), h.Method("get"), g.Group(parts))
}

func controls(parts ...any) g.Node { return h.Div(h.Class("controls"), mix(parts...)) }

func hidden(name, value string) g.Node {
	return h.Input(h.Type("hidden"), h.Name(name), h.Value(value))
}

// button sets the field "do".
func button(do, title string) g.Node {
	return h.Button(h.Name("do"), h.Value(do), g.If(do == "delete", h.Class("bad")), g.Text(title))
}

func textField(name, label, value string, more ...g.Node) g.Node {
	return h.Label(g.Text(label), h.Input(h.Name(name), h.Value(value), h.AutoComplete("off"), h.SpellCheck("false"), g.Group(more)))
}

// textArea begins with a line break, because browsers drop the first one.
func textArea(name string, label any, value string, lines int, more ...g.Node) g.Node {
	lines = min(20, max(lines, 1+strings.Count(value, "\n")+len(value)/120))
	return h.Label(h.Class("whole"), h.Span(mix(label)), h.Textarea(h.Name(name), h.Rows(strconv.Itoa(lines)), h.AutoComplete("off"),
		h.SpellCheck("false"), g.Group(more), g.Text("\n"+value)))
}

// isEditable reports whether a form returns a value as it was, apart from its line breaks.
func isEditable(value []byte) bool { return len(value) <= capability.MaxValue && isText(value) }

func isText(value []byte) bool { return utf8.Valid(value) && !bytes.Contains(value, []byte{0}) }

func checkbox(name, label string, more ...g.Node) g.Node {
	return h.Label(h.Input(h.Type("checkbox"), h.Name(name), g.Group(more)), g.Text(label))
}

func selection(name, label, chosen string, values ...string) g.Node {
	return h.Label(g.Text(label), h.Select(h.Name(name),
		g.Map(values, func(v string) g.Node { return option(v, plain(v), v == chosen) })))
}

// preformatted shows the lines of a text from guests or users.
func preformatted(text string) g.Node { return h.Pre(g.Text(plainLines(text))) }

// plainLines is like plain, but keeps line breaks.
func plainLines(text string) string {
	lines := strings.Split(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
	for n := range lines {
		lines[n] = plain(lines[n])
	}
	return strings.Join(lines, "\n")
}

// prefixForm filters the keys of a bucket.
func prefixForm(v *visit) g.Node {
	return filterForm(hidden("in", v.query.Get("in")), textField("prefix", "Begins with", v.query.Get("prefix"), h.ID("q")),
		h.Button(g.Text("Filter")))
}

func nextLink(more bool, address string) g.Node {
	return g.If(more, h.P(link(address, h.Rel("next"), "Next")))
}
