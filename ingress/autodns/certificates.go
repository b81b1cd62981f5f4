package autodns

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/ingress/autodns/zone"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// awaitWithin limits how long an order waits for records. It exceeds the longest propagation.
const awaitWithin = 70 * time.Second

// Wildcards returns the wildcards for which [Keeper.Prove] works.
func (k *Keeper) Wildcards() []string {
	zones := k.cfg.Metadata.DNS().GetZones()
	if len(zones) == 0 {
		return nil
	}
	names, _ := k.cfg.Names()
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, "*.") || zone.Of(name, zones) == "" })
}

// Revision returns a text that each SetDNS changes, or "" for a name outside of the zones.
func (k *Keeper) Revision(name string) string {
	if s := k.cfg.Metadata.DNS(); zone.Of(name, s.GetZones()) != "" {
		return s.GetRevision()
	}
	return ""
}

// Await waits while the leader is about to give a name its records. An authority that asks too soon
// remembers that there are none.
func (k *Keeper) Await(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(ctx, awaitWithin)
	defer cancel()
	settled := func(e *pb.DNSEntry) bool { return e.GetName() == name && e.GetState() != pending }
	for k.Revision(name) != "" {
		names, _ := k.cfg.Names()
		resp, _ := k.cfg.Leader.GetDNSStatus(ctx, &pb.GetDNSStatusRequest{}) // an election is worth the wait
		if !slices.Contains(names, name) || resp.GetStatus().GetError() != "" ||
			slices.ContainsFunc(resp.GetStatus().GetNames(), settled) || !retry.Pause(ctx, lookEvery) {
			return
		}
	}
}

// Prove adds the answer to the challenge of a name or a wildcard, and waits until all name
// servers should have it.
func (k *Keeper) Prove(ctx context.Context, name, answer string) error {
	k.Await(ctx, name)
	a, err := k.connect(k.cfg.Metadata.DNS())
	if err != nil || zone.Of(name, a.Zones) == "" {
		return cmp.Or(err, fmt.Errorf("%s is in none of the zones", name))
	}
	c, err := read(ctx, a, zone.Of(name, a.Zones))
	switch delegated, covering := c.above(name); {
	case err != nil:
		return err
	case delegated != "":
		return fmt.Errorf("%s is a zone of its own; add it to the URL of `wasmatrix dns set`", delegated)
	case len(covering) > 0 && len(c.find(name, "A", "AAAA", "CNAME")) == 0:
		return fmt.Errorf("the TXT record would hide %s from %s; give it records of its own", name, covering[0].Name)
	}
	return k.challenge(ctx, name, answer, false)
}

// Retract removes that answer.
func (k *Keeper) Retract(ctx context.Context, name, answer string) error {
	return k.challenge(ctx, name, answer, true)
}

func (k *Keeper) challenge(ctx context.Context, name, answer string, remove bool) error {
	a, err := k.connect(k.cfg.Metadata.DNS())
	if err != nil {
		return err
	}
	s := step{zone.Record{Name: "_acme-challenge." + strings.TrimPrefix(name, "*."), Type: "TXT", Value: answer}, remove}
	if err := s.take(ctx, a); err != nil || remove {
		return err
	}
	retry.Pause(ctx, a.Propagation)
	return ctx.Err()
}
