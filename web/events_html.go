package web

import (
	"cmp"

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
		return mix(either(e.InstanceID != "", linkToInstance(e.InstanceID, e.Name, e.InstanceID), foreign(e.Name)),
			g.If(e.Node != "" && e.Node != e.Name, mix(" ", whereItWas(e))))
	})
}

// timeline shows events, each with its subject.
func timeline(all []happening, subject func(happening) g.Node) g.Node {
	return h.Ol(h.Class("happenings"), g.Map(all, func(e happening) g.Node {
		details := g.Map(pairs(e.Details), func(text string) g.Node { return mix(" ", classed("detail", foreign(text))) })
		return h.Li(key(e.EventID), mix(
			classed("when", ago(e.Time)), " ", classed("kind", h.Data("kind", e.Type), e.Type), " ", classed("what", subject(e), details)))
	}))
}

func whereItWas(e happening) g.Node { return mix(classed("muted", "on"), " ", foreign(e.Node)) }
