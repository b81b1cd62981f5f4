package routing

import (
	"maps"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/controlplane/preview"
	"github.com/wasmatrix/wasmatrix/controlplane/view"
	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/wake"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/raftfsm"
)

// DNS records, bookmarks and cookies outlast a route. So the cluster remembers whose hosts they
// were, and gives their requests to no other app's route for several hosts.

// These limit the former hosts that are remembered. Previews come and go, so they have a limit of
// their own.
const maxFormerHosts, maxFormerPreviewHosts = 2000, 500

// routedHost is a line of [raftfsm.SettingRoutedHosts]: HOST KIND APP...
type routedHost struct {
	host, kind string
	apps       []string // that have routes with the host, or had the last ones
}

// The kinds of hosts.
const hostOfApp, hostOfPreview = "app", "preview"

func (h routedHost) line() string {
	return h.host + " " + h.kind + " " + strings.Join(h.apps, " ") + "\n"
}

// recordHosts returns a record with the hosts of routes at its end, and the hosts that only the
// record has. The hosts that were in use longest ago come first, and are dropped first. Of several
// lines for a host, the last one counts.
func recordHosts(record string, routes []*pb.Route) (next string, former []*pb.FormerHost) {
	current := map[string]routedHost{}
	for _, r := range routes {
		host := fact.URLHost(r.GetRoute())
		if host == "" {
			continue
		}
		h := routedHost{host, hostOfApp, append(current[host].apps, fact.AppOf(r.GetName()))}
		if r.GetPreview() {
			h.kind = hostOfPreview
		}
		slices.Sort(h.apps)
		h.apps = slices.Compact(h.apps)
		current[host] = h
	}
	var lines []string
	seen, room := map[string]bool{}, map[string]int{hostOfApp: maxFormerHosts, hostOfPreview: maxFormerPreviewHosts}
	for _, line := range slices.Backward(strings.Split(record, "\n")) {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		h := routedHost{words[0], words[1], words[2:]}
		if _, inUse := current[h.host]; inUse || seen[h.host] || room[h.kind] == 0 {
			continue
		}
		seen[h.host] = true
		room[h.kind]--
		lines, former = append(lines, h.line()), append(former, &pb.FormerHost{Host: h.host, Apps: h.apps})
	}
	slices.Reverse(lines)
	for _, host := range slices.Sorted(maps.Keys(current)) {
		lines = append(lines, current[host].line())
	}
	return strings.Join(lines, ""), former
}

// formerHostsLocked notes the hosts of routes, and returns those of earlier routes.
func (rt *Router) formerHostsLocked(routes []*pb.Route) (former []*pb.FormerHost) {
	stored := rt.nodes.FSM.Setting(raftfsm.SettingRoutedHosts)
	if rt.version == 1 { // an app may have been stopped under a version that kept no record
		released, _ := recordHosts("", withReleasedRoutes(rt.nodes, nil))
		rt.hosts, _ = recordHosts(released+stored, nil)
	}
	rt.hosts, former = recordHosts(stored+rt.hosts, routes) // a restore may have added some
	if rt.hosts != stored {
		wake.Up(rt.moreHosts)
	}
	return former
}

// keepHosts stores the record of hosts while this node leads. Routes don't wait for that.
func (rt *Router) keepHosts() {
	for {
		select {
		case <-rt.moreHosts:
		case <-rt.term.Ctx.Done():
			return
		}
		rt.mu.Lock()
		record := rt.hosts
		rt.mu.Unlock()
		if record == rt.nodes.FSM.Setting(raftfsm.SettingRoutedHosts) {
			continue
		}
		if err := view.PutSetting(rt.term.Ctx, rt.cluster, raftfsm.SettingRoutedHosts, record); err != nil && rt.term.Ctx.Err() == nil {
			rt.log.WarnContext(rt.term.Ctx, "could not store the hosts of routes; the next round tries again", "err", err)
		}
	}
}

// previewHosts returns the field of that name for a table of routes.
func previewHosts(fsm *raftfsm.FSM) (all []string) {
	for app, rules := range fsm.PreviewRules() {
		all = append(all, preview.Hosts(app, rules))
	}
	slices.Sort(all)
	return all
}
