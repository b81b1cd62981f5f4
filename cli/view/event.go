package view

import (
	"fmt"
	"io"
	"maps"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/logging/tracing"
)

// Event prints an event as one line. The columns have fixed widths, since later events are
// unknown.
func Event(w io.Writer, e api.Event) error {
	subject := e.Name
	if e.InstanceID != "" {
		subject = strings.TrimSpace(e.InstanceID + " " + e.Name)
	}
	kind := output.ScreenOf(w).Paint(EventColor(e.Type), output.Pad(output.Clean(e.Type), 20))
	line := fmt.Sprintf("%-29s  %s  %s  %s", output.Moment(e.Time), kind, output.Clean(subject),
		output.Clean(eventDetails(e.Details)))
	_, err := fmt.Fprintln(w, strings.TrimRight(line, " "))
	return err
}

// eventDetails formats the details of an event, with the correlation id last.
func eventDetails(details map[string]string) string {
	request := map[string]string{}
	rest := maps.Clone(details)
	if id := rest[tracing.CorrelationKey]; id != "" {
		request[tracing.CorrelationKey] = id
		delete(rest, tracing.CorrelationKey)
	}
	return strings.TrimSpace(output.Pairs(rest) + " " + output.Pairs(request))
}

// EventColor returns the color of a type of events, or "" if it has none.
func EventColor(eventType string) string { return eventColors[eventType] }

// eventColors maps notable event types to colors.
var eventColors = map[string]string{
	"data.damaged": output.Red, "data.lost": output.Red,
	"instance.crashed": output.Red, "instance.lost": output.Red, "node.lost": output.Red, "capability.denied": output.Red,
	"auth.denied":        output.Red,
	"instance.restarted": output.Yellow, "instance.relocated": output.Yellow,
	"instance.started": output.Green, "node.joined": output.Green,
	"app.deployed": output.Green, "app.failed": output.Red, "app.task_failed": output.Red,
}
