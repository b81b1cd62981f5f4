package view

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/cli/output"
)

// ProviderTable prints providers with the rates of their calls.
func ProviderTable(w io.Writer, all []api.Provider) error {
	rows := make([][]string, 0, len(all))
	for _, p := range all {
		rows = append(rows, []string{
			p.ProviderID, p.ProviderType, p.State, p.Backend, strings.Join(p.Nodes, ","),
			output.Rate(p.Calls.CallsPerSecond), output.Rate(p.Calls.ErrorsPerSecond),
			output.Seconds(p.Calls.LatencyP50Seconds), output.Seconds(p.Calls.LatencyP99Seconds),
			firstFailure(p),
		})
	}
	return output.Table(w, []output.Column{
		{Heading: "ID"}, {Heading: "TYPE", Spare: 2}, {Heading: "STATE", States: true}, {Heading: "BACKEND", Least: 16, Spare: 3},
		{Heading: "NODES", Least: 12, Spare: 4}, {Heading: "CALLS/S", Spare: 5}, {Heading: "ERRORS/S", Spare: 6},
		{Heading: "P50", Spare: 8}, {Heading: "P99", Spare: 7},
		{Heading: "ERROR", Least: 20, Spare: 1},
	}, rows)
}

func firstFailure(p api.Provider) string {
	for _, node := range slices.Sorted(maps.Keys(p.Failures)) {
		return node + ": " + p.Failures[node]
	}
	return ""
}

// ProviderFields prints everything about one provider.
func ProviderFields(w io.Writer, p api.Provider) error {
	config := maps.Clone(p.Config)
	if ca := config["ca"]; ca != "" {
		config["ca"] = fmt.Sprintf("(%d in PEM)", strings.Count(ca, "BEGIN CERTIFICATE"))
	}
	all := []output.Field{
		{Name: "id", Value: p.ProviderID},
		{Name: "type", Value: p.ProviderType},
		{Name: "state", Value: p.State},
		{Name: "backend", Value: p.Backend},
		{Name: "configuration", Value: output.Pairs(config)},
		{Name: "on", Value: output.Pairs(p.On)},
		{Name: "nodes", Value: strings.Join(p.Nodes, ", ")},
		{Name: "version", Value: p.Version},
		{Name: "calls", Value: callWords(p.Calls)},
		{Name: "latency", Value: latencyWords(p.Calls)},
	}
	for _, node := range slices.Sorted(maps.Keys(p.Failures)) {
		all = append(all, output.Field{Name: "error on " + node, Value: p.Failures[node]})
	}
	return output.Fields(w, all)
}

// callWords and latencyWords describe the calls of the last minute.
func callWords(r api.CallRates) string {
	if r.LatencyP50Seconds == nil {
		return "none in the last minute"
	}
	return fmt.Sprintf("%s/s, %s errors/s in the last minute", output.Rate(r.CallsPerSecond), output.Rate(r.ErrorsPerSecond))
}

func latencyWords(r api.CallRates) string {
	if r.LatencyP50Seconds == nil {
		return ""
	}
	return fmt.Sprintf("half within %s, 99%% within %s", output.Seconds(r.LatencyP50Seconds), output.Seconds(r.LatencyP99Seconds))
}
