package web

import (
	"cmp"
	"strings"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"
)

func findEvents(q question) g.Node {
	return searchForm(q, "name, id or detail", h.Action("/events"),
		choice("type", "Type", g.Map(q.EventTypes(), func(name string) g.Node {
			return option(name, cmp.Or(name, "any"), name == q.Value("type"))
		})))
}

func showEvents(l eventList) g.Node {
	if len(l.Events) == 0 {
		return empty(either(l.Asked(), "No matching events.", "No events yet."))
	}
	return g.Group{showHappenings(l.Events), pager(l.pages)}
}

func showHappenings(all []happening) g.Node {
	return timeline(all, func(e happening) g.Node {
		switch {
		case e.InstanceID != "":
			return mix(linkToInstance(e.InstanceID, e.Name, e.InstanceID), whereItWas(e))
		case strings.HasPrefix(e.Type, "problem."), e.Name == "" && e.Node == "":
			return g.Text("The cluster")
		case e.Name == "":
			return foreign(e.Node)
		}
		return mix(foreign(e.Name), g.If(strings.HasPrefix(e.Type, "provider."), whereItWas(e)))
	})
}

// timeline shows events, each with its subject.
func timeline(all []happening, subject func(happening) g.Node) g.Node {
	return h.Ol(h.Class("happenings"), g.Map(all, func(e happening) g.Node {
		return h.Li(key(e.EventID), mix(classed("when", ago(e.Time)), " ", classed("what", subject(e), " ", sentenceOf(e)), " ",
			classed("kind", h.Data("kind", e.Type), e.Type)))
	}))
}

func whereItWas(e happening) g.Node {
	isNews := e.Node != "" && e.Node != e.Name && e.Details["to"] != e.Node
	return g.If(isNews, mix(" ", classed("muted", "on"), " ", foreign(e.Node)))
}
