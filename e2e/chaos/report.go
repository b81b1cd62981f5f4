package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// violations is the error of a round with violations.
type violations []Violation

// Error returns a line for each violation, up to a limit.
func (v violations) Error() string {
	const most = 20
	var b strings.Builder
	fmt.Fprintf(&b, "%d violations", len(v))
	for i, one := range v {
		if i == most {
			fmt.Fprintf(&b, "\n  and %d more", len(v)-most)
			break
		}
		fmt.Fprintf(&b, "\n  %s", one)
	}
	return b.String()
}

// report describes a failed round, with its seed and the paths of its files.
func (r *run) report(round Round, err error) string {
	var b strings.Builder
	fmt.Fprintf(&b, "round %d with seed %d: %v\nplanned faults:", round.Number, r.Seed, err)
	for _, f := range round.Faults {
		fmt.Fprintf(&b, "\n  %s", f)
	}
	fmt.Fprintf(&b, "\nactual faults:")
	for _, e := range r.field.history.Events() {
		if e.Round == round.Number && e.Fault != nil {
			fmt.Fprintf(&b, "\n  %s %s %s: %v", e.Time.Format("15:04:05.000"), e.What, e.Fault.Kind, e.Nodes)
		}
	}
	fmt.Fprintf(&b, "\nhistory: %s\nlogs, data and events: %s", r.field.history.Path(), r.Dir)
	return b.String()
}

// keepEvidence saves the report and the leader's events next to the history.
func (r *run) keepEvidence(ctx context.Context, round Round, report string) error {
	ctx, cancel := context.WithTimeout(ctx, r.CommandTimeout+patience)
	defer cancel()
	via := r.field.leader(ctx, nil)
	if via == nil {
		via = r.field.nodes[0]
	}
	events, asked := via.Command(ctx, "events").Output()
	if asked != nil {
		asked = fmt.Errorf("get the events of %s: %w", via.Name, asked)
	}
	return errors.Join(asked,
		os.WriteFile(filepath.Join(r.Dir, fmt.Sprintf("report-%d.txt", round.Number)), []byte(report+"\n"), 0o600),
		os.WriteFile(filepath.Join(r.Dir, fmt.Sprintf("events-%d.json", round.Number)), events, 0o600))
}

// summary returns a one-line summary of a storm.
func summary(history []Event) string {
	count := map[string]int{}
	for _, e := range history {
		switch {
		case e.What == Struck:
			count[e.What]++
		case e.What == Ran:
			count[Ran] += len(e.Runs)
		case e.What == Ordered:
			for _, o := range e.Orders {
				count[map[bool]string{true: read, false: single}[o.reads()]+o.Phase]++
			}
		case e.Phase != "" && e.Phase != Asked:
			count[e.What+e.Phase]++
		}
	}
	return fmt.Sprintf("%d faults; %d starts, %d stops, %d drains and %d rebalances succeeded; "+
		"%d starts and %d stops got no answer; "+
		"%d updates succeeded, %d were killed or failed; %d scheduled runs; "+
		"%d transfers were acknowledged, %d failed or were abandoned, %d got no answer; %d reads of the balances; %d restores",
		count[Struck], count[Run+OK], count[Stop+OK], count[Drain+OK], count[Rebalance+OK], count[Run+Unknown], count[Stop+Unknown],
		count[Update+OK], count[Update+Unknown], count[Ran],
		count[single+OK], count[single+Failed], count[single+Unknown], count[read+OK], count[Restore+OK])
}
