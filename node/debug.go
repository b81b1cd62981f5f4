package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/wasmatrix/wasmatrix/operator"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

const (
	// How many of the last lines of output a bug report has per instance, if they are requested,
	// and for how many instances.
	debugLines     = 100
	debugInstances = 100
)

// withheld replaces arguments and environment of guests, unless they are requested.
const withheld = "WITHHELD"

// bugReport writes what the parts of this node add to a bug report.
type bugReport struct {
	settings func(io.Writer) error
	metrics  prometheus.Gatherer
	agent    pb.NodeAgentServiceClient
}

func (r bugReport) sources() []operator.Source {
	return []operator.Source{
		{File: "settings.txt", Write: r.writeSettings},
		{File: "metrics.txt", Write: r.writeMetrics},
		{File: "instances.json", Write: r.writeInstances},
		{File: "guest-output.txt", GuestData: true, Write: r.writeGuestOutput},
	}
}

func (r bugReport) writeSettings(_ context.Context, w io.Writer, _ bool) error {
	if r.settings == nil {
		return errors.New("the node was not started from a command line")
	}
	return r.settings(w)
}

func (r bugReport) writeMetrics(_ context.Context, w io.Writer, _ bool) error {
	families, err := r.metrics.Gather()
	for _, family := range families {
		if _, writeErr := expfmt.MetricFamilyToText(w, family); writeErr != nil {
			return writeErr
		}
	}
	return err
}

// ownInstances calls each for every record of this node's agent.
func (r bugReport) ownInstances(ctx context.Context, each func(*pb.Instance) error) error {
	for page, err := range rpc.Messages(r.agent.ListInstances(ctx, &pb.NodeAgentServiceListInstancesRequest{})) {
		if err != nil {
			return err
		}
		for _, rec := range page.GetInstances() {
			if err := each(rec); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeInstances writes the agent's records, one per line.
func (r bugReport) writeInstances(ctx context.Context, w io.Writer, guestData bool) error {
	return r.ownInstances(ctx, func(rec *pb.Instance) error {
		if !guestData {
			rec = withoutGuestData(rec)
		}
		raw, err := protojson.Marshal(rec)
		if err == nil {
			_, err = fmt.Fprintf(w, "%s\n", raw)
		}
		return err
	})
}

// withoutGuestData returns a record without the values of arguments and environment.
func withoutGuestData(rec *pb.Instance) *pb.Instance {
	rec = proto.CloneOf(rec)
	for _, spec := range []*pb.InstanceSpec{rec.GetSpec(), rec.GetSpec().GetPrevious()} {
		for i := range spec.GetArgs() {
			spec.Args[i] = withheld
		}
		for key := range spec.GetEnv() {
			spec.Env[key] = withheld
		}
	}
	return rec
}

// writeGuestOutput writes the last lines of the instances that were placed here most recently.
func (r bugReport) writeGuestOutput(ctx context.Context, w io.Writer, _ bool) error {
	newest := map[string]*pb.Instance{}
	err := r.ownInstances(ctx, func(rec *pb.Instance) error {
		newest[rec.GetInstanceId()] = rec
		return nil
	})
	if err != nil {
		return err
	}
	all := slices.SortedFunc(maps.Values(newest), func(a, b *pb.Instance) int {
		return b.GetPlacedAt().AsTime().Compare(a.GetPlacedAt().AsTime())
	})
	var errs []error
	for _, rec := range all[:min(len(all), debugInstances)] {
		lines, err := lastLines(ctx, r.agent, rec.GetInstanceId())
		if err != nil {
			errs = append(errs, fmt.Errorf("instance %s: %w", rec.GetInstanceId(), err))
		}
		if _, err := fmt.Fprintf(w, "== %s %s\n%s", rec.GetInstanceId(), rec.GetSpec().GetName(), lines); err != nil {
			return err
		}
	}
	return errors.Join(errs...)
}

func lastLines(ctx context.Context, agent pb.NodeAgentServiceClient, instanceID string) ([]byte, error) {
	var b bytes.Buffer
	for resp, err := range rpc.Messages(agent.StreamLogs(ctx, &pb.StreamLogsRequest{InstanceId: instanceID, Tail: debugLines})) {
		if err != nil {
			return b.Bytes(), err
		}
		for _, e := range resp.GetEntries() {
			fmt.Fprintf(&b, "%s %s %s\n", e.GetTime().AsTime().Format("15:04:05.000"), e.GetStream(),
				strings.ToValidUTF8(string(e.GetLine()), "\uFFFD"))
		}
	}
	return b.Bytes(), nil
}
