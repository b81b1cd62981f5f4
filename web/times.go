package web

import (
	"time"

	g "maragu.dev/gomponents"
	h "maragu.dev/gomponents/html"

	when "github.com/wasmatrix/wasmatrix/internal/moment"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// Pages are shared between users, so they have their times in UTC. The script rewrites them for a
// user who prefers local times.

// timeLayouts are the ways to show a time, by the names that the script knows.
var timeLayouts = map[string]string{"full": "2006-01-02 15:04:05 UTC", "day": "Jan 2 15:04:05.000", "clock": "15:04:05.000"}

// at shows a time with its date and its zone.
func at(t *time.Time) g.Node { return orDash(t != nil, timeAs("full", t)) }

func timeAs(layout string, t *time.Time, more ...g.Node) g.Node {
	if t == nil {
		return h.Time()
	}
	return h.Time(h.DateTime(t.Format(time.RFC3339Nano)), h.Data("layout", layout), g.Group(more),
		g.Text(t.UTC().Format(timeLayouts[layout])))
}

// timeTitle shows a time in full when the pointer rests on its element.
func timeTitle(t *time.Time) g.Node { return h.Title(t.UTC().Format(timeLayouts["full"])) }

// zoneName shows the zone of the times that don't name theirs.
func zoneName() g.Node { return h.Span(g.Attr("data-zone"), g.Text("UTC")) }

// zoneField chooses the zone of the time in the field before it. The script adds the browser's.
func zoneField(chosen string) g.Node {
	return h.Select(h.Name("zone"), h.Aria("label", "Time zone"), option("", "UTC", false),
		g.If(chosen != "", option(chosen, plain(chosen), true)))
}

// parseTime reads a time as commands do. It is in the chosen zone, unless it names its own.
func parseTime(text, chosenZone string, now time.Time) (time.Time, error) {
	zone, err := time.LoadLocation(chosenZone)
	if err != nil {
		return now, rpc.Errorf(rpc.InvalidRequest, "this node doesn't know the time zone %.100q; choose UTC", chosenZone)
	}
	t, err := when.Parse(text, now.In(zone))
	if err != nil {
		return now, rpc.Errorf(rpc.InvalidRequest, "the time %w", err)
	}
	return t, nil
}
