package web

import (
	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	"github.com/wasmatrix/wasmatrix/api"
)

func showQueues(l queueList) g.Node {
	chosen, all := l.Value("name") != "", liveLink("/queues", "all", "All queues")
	switch {
	case len(l.Queues) > 0:
		return g.Group{
			g.If(chosen, h.P(all)),
			h.Table(h.Class("list"), caption(count(l.Total), " queues"),
				rows(l.Queues, queueRow, "name", "waiting", "running", "dead", "lag", "workers", "size")),
			pager(l.pages),
		}
	case chosen:
		return empty("No queue has this name. ", all)
	}
	return empty("No queues. Start a worker for one with ", code("wasmatrix run --queue NAME MODULE.wasm"), ".")
}

func queueRow(q api.Queue) g.Node {
	return h.Tr(key(q.Name),
		cell("name", link(queuePath(q.Name), foreign(q.Name))),
		cell("waiting", count(q.Waiting), g.If(q.Held > 0, mix(", ", alarming(count(q.Held), " held")))),
		cell("running", count(q.Running)),
		cell("dead", either(q.Dead > 0, alarming(count(q.Dead)), mix(count(q.Dead)))),
		cell("lag", orDash(q.LagSeconds >= 1, computed(q.LagSeconds))),
		cell("workers", count(q.Workers)),
		cell("size", size(q.SizeBytes)))
}

// showJobs leaves out the data and the keys, which viewers may not read.
func showJobs(l jobList) g.Node {
	if l.Name == "" {
		return nil
	}
	row := func(j api.Job) g.Node {
		return h.Tr(key(j.ID),
			cell("id", h.Class("mono"), foreign(j.ID)),
			cell("state", either(j.State == "dead", alarming(j.State), mix(j.State))),
			cell("attempts", count(j.Attempt)),
			cell("age", ago(j.SentAt)),
			cell("last error", orDash(j.LastError != "", foreign(j.LastError))))
	}
	return card("jobs", "Jobs", either(len(l.Jobs) == 0, empty("All jobs are finished."),
		h.Table(h.Class("list"), caption("Up to ", count(shownJobs), " of each state"),
			rows(l.Jobs, row, "id", "state", "attempts", "age", "last error"))))
}
