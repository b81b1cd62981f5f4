package web

import (
	"fmt"
	"net/url"
	"strings"
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
)

// Nodes escape all text and attributes, but don't check addresses. So each link begins with a fixed
// path, and escapes what it appends. The arguments of g.If and either are evaluated in any case.

// mix joins nodes and other values, which become text.
func mix(parts ...any) g.Node {
	all := make(g.Group, 0, len(parts))
	for _, part := range parts {
		switch part := part.(type) {
		case nil:
		case g.Node:
			all = append(all, part)
		default:
			all = append(all, g.Text(fmt.Sprint(part)))
		}
	}
	return all
}

func either(condition bool, yes, no any) g.Node {
	if condition {
		return mix(yes)
	}
	return mix(no)
}

// orDash returns a dash in place of a value that is missing.
func orDash(present bool, parts ...any) g.Node { return either(present, mix(parts...), "–") }

// commas shows a list with commas between its items.
func commas(items []string, show func(string) g.Node) g.Node {
	var all g.Group
	for n, item := range items {
		all = append(all, g.If(n > 0, g.Text(", ")), show(item))
	}
	return all
}

// foreign shows text from guests and users, which must not affect the text around it.
func foreign(text string) g.Node { return g.El("bdi", g.Text(plain(text))) }

func foreignCode(text string) g.Node { return g.El("bdi", h.Class("mono"), g.Text(plain(text))) }

func code(text string) g.Node { return h.Code(g.Text(text)) }

// withCode shows the parts of a sentence that are in backticks as code.
func withCode(sentence string) g.Node {
	var all g.Group
	for n, part := range strings.Split(plain(sentence), "`") {
		all = append(all, either(n%2 == 1, code(part), part))
	}
	return all
}

func classed(class string, parts ...any) g.Node { return h.Span(h.Class(class), mix(parts...)) }

func alarming(parts ...any) g.Node { return h.B(h.Class("bad"), mix(parts...)) }

func cautioning(parts ...any) g.Node { return h.B(h.Class("warn"), mix(parts...)) }

func link(address string, parts ...any) g.Node { return h.A(h.Href(address), mix(parts...)) }

// liveLink returns a link that changes the filters of an open page, without loading another.
func liveLink(address, name string, parts ...any) g.Node {
	return link(address, g.Attr("data-live"), key(name), mix(parts...))
}

func linkToNode(name string) g.Node { return link("/nodes/"+url.PathEscape(name), foreign(name)) }

func pathOfInstance(id string) string { return "/instances/" + url.PathEscape(id) }

// linkToInstance shows the name of an instance, or else the beginning of an id or a hash.
func linkToInstance(id, name, unnamed string) g.Node {
	if name == "" {
		name = short(unnamed)
	}
	return link(pathOfInstance(id), foreign(name))
}

// key identifies an element among its siblings, so that the script keeps it when a piece changes.
func key(name string) g.Node { return h.Data("key", name) }

func state(name string) g.Node { return classed("state", h.Data("state", name), name) }

func labels(texts []string) g.Node {
	return g.Map(texts, func(text string) g.Node { return mix(classed("label", foreign(text)), " ") })
}

// ago returns the time since t as an element that the script keeps up to date.
func ago(t *time.Time) g.Node {
	if t == nil {
		return g.Text("–")
	}
	return h.Time(h.DateTime(t.Format(time.RFC3339Nano)), timeTitle(t), g.Attr("data-ago"), g.Text(age(time.Since(*t))))
}

func empty(parts ...any) g.Node { return h.P(h.Class("empty"), mix(parts...)) }

func notice(level string, parts ...any) g.Node {
	return h.P(h.Class("notice"), h.Data("level", level), mix(parts...))
}

func said(level string, parts ...any) g.Node {
	return h.P(h.Class("said"), h.Data("level", level), mix(parts...))
}

func showProblem(err error) g.Node { return notice("bad", api.FromError(err).Message) }

// section returns a part of a page that contains the heading with an id.
func section(id string, children ...g.Node) g.Node {
	return h.Section(h.Aria("labelledby", id), g.Group(children))
}

// heading returns a heading that only screen readers get, unless it is seen.
func heading(id, text string, seen bool) g.Node {
	return h.H2(h.ID(id), g.If(!seen, h.Class("unseen")), g.Text(text))
}

func card(id, title string, children ...g.Node) g.Node {
	return section(id, h.Class("card"), heading(id, title, true), g.Group(children))
}

// folding returns a card that small screens show closed.
func folding(id, title string, children ...g.Node) g.Node {
	return section(id, h.Class("card"), h.Details(h.Class("folding"), h.Summary(heading(id, title, true)), g.Group(children)))
}

func tile(name, itsState string, children ...g.Node) g.Node {
	return h.Li(key(name), h.Class("card tile"), h.Data("state", itsState), g.Group(children))
}

func tags(parts ...any) g.Node { return h.Div(h.Class("tags"), mix(parts...)) }

// term returns a term with its description.
func term(name string, parts ...any) g.Node { return h.Div(h.Dt(g.Text(name)), h.Dd(mix(parts...))) }

// pairsTerm returns the entries of a map as a term, unless it is empty.
func pairsTerm(name string, m map[string]string) g.Node {
	return g.If(len(m) > 0, term(name, labels(pairs(m))))
}

// measure returns a term with an explanation and a gauge.
func measure(name, meaning string, used share, parts ...any) g.Node {
	return h.Div(h.Dt(h.Title(meaning), g.Text(name)), h.Dd(mix(parts...)), gauge(used))
}

func gauge(used share) g.Node {
	return g.If(used.Known, h.SVG(h.Class("gauge"), h.Data("level", used.Level()), stretched("0 0 100 4"), h.Aria("hidden", "true"),
		g.El("rect", h.Width(used.Percent()), h.Height("4"))))
}

// stretched makes an image fill its element.
func stretched(viewBox string) g.Node {
	return g.Group{g.Attr("viewBox", viewBox), g.Attr("preserveAspectRatio", "none")}
}

// rows returns the head and the body of a table. A column is a title, or a node from th.
func rows[T any](items []T, row func(T) g.Node, columns ...any) g.Node {
	titles := g.Map(columns, func(c any) g.Node {
		if title, ok := c.(string); ok {
			return th(title)
		}
		return mix(c)
	})
	return g.Group{h.THead(h.Tr(titles)), h.TBody(g.Map(items, row))}
}

func th(parts ...any) g.Node { return h.Th(h.Scope("col"), mix(parts...)) }

// cell returns a cell of a table. Narrow screens show the label beside it.
func cell(label string, parts ...any) g.Node { return h.Td(h.Data("label", label), mix(parts...)) }

func caption(parts ...any) g.Node { return h.Caption(h.Class("unseen"), mix(parts...)) }

func pager(p pages) g.Node {
	return h.Nav(h.Class("pager"), h.Aria("label", "Pages"),
		g.If(p.Before() != "", liveLink(p.Before(), "before", h.Rel("prev"), "Previous")),
		h.Span(mix(count(p.First()), "–", count(p.Last()), " of ", count(p.Total))),
		g.If(p.After() != "", liveLink(p.After(), "after", h.Rel("next"), "Next")))
}

// searchForm returns the form that sets the filters of a view.
func searchForm(q question, hint string, more ...g.Node) g.Node {
	return h.Form(h.Class("find"), h.Role("search"), h.Method("get"), g.Attr("data-find"),
		h.Label(h.For("q"), g.Text("Search")),
		h.Input(h.ID("q"), h.Name("q"), h.Type("search"), h.Value(q.Value("q")), h.Placeholder(hint),
			h.AutoComplete("off"), h.MaxLength("100"), h.SpellCheck("false")),
		g.Group(more), h.Button(g.Text("Search")))
}

// choice returns a list to choose the value of a filter from.
func choice(filter, label string, options ...g.Node) g.Node {
	return g.Group{h.Label(h.For(filter), g.Text(label)), h.Select(h.ID(filter), h.Name(filter), g.Group(options))}
}

func option(value, text string, selected bool) g.Node {
	return h.Option(h.Value(value), g.If(selected, h.Selected()), g.Text(text))
}
