package live

import (
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/listeners"
)

const (
	// lookEvery is how often a process with an uncertain listener is checked for having started.
	lookEvery = 2 * time.Millisecond
	// mostNamed limits the remarks about ports, since a program may keep opening new ones.
	mostNamed = 8
)

// serving is the choice among the listeners of a process and its children.
type serving struct {
	chooser listeners.Chooser
	choice  listeners.Choice // its port is "" if there is none
	since   time.Time        // that port is chosen
	servers []*Guest         // have that port; the workers of node:cluster share one
	next    int              // counts the requests, which they get in turn
	waiting *time.Timer      // for a better listener
	settled bool             // the wait is over
	doubt   error            // at the end of the wait
	named   []string         // ports, in remarks
}

// ChooseBy sets the rule for [Guest.Offer], before the main process runs.
func (g *Guest) ChooseBy(c listeners.Chooser) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.chooser = c
}

// Offer replaces the listeners of the guest. The oldest comes first. The process begins to listen
// when the choice is certain, or when it has had the time to open a better listener.
func (g *Guest) Offer(open []listeners.Listener) {
	main := g.Main()
	main.mu.Lock()
	g.offered = open
	main.chooseLocked()
	main.mu.Unlock()
	main.settle()
}

// Port returns the port that gets the next connection, or "".
func (g *Guest) Port() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.choice.Port
}

// Doubt returns an error if it was unclear which listener is for visitors when the process began to
// listen. One of them gets the requests nevertheless.
func (g *Guest) Doubt() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.doubt
}

func (g *Guest) membersLocked() []*Guest { return append([]*Guest{g}, g.children...) }

func (g *Guest) listenersLocked() (all []listeners.Listener) {
	for _, member := range g.membersLocked() {
		all = append(all, member.offered...)
	}
	return all
}

func (g *Guest) chooseLocked() {
	choose := g.chooser.Choose
	if g.settled {
		choose = g.chooser.Serve
	}
	choice, _ := choose(g.listenersLocked())
	if choice.Port != g.choice.Port {
		g.since = time.Now()
	}
	g.choice = choice
	g.servers = slices.DeleteFunc(g.membersLocked(), func(member *Guest) bool {
		return !slices.ContainsFunc(member.offered, func(l listeners.Listener) bool { return l.Port == choice.Port })
	})
}

// serverLocked returns the guest that gets the next request.
func (g *Guest) serverLocked() *Guest {
	if len(g.servers) == 0 {
		return g
	}
	return g.servers[g.next%len(g.servers)]
}

// settle lets the process listen if its wait is over, and else looks again soon.
func (g *Guest) settle() {
	rest, rests := g.Rests()
	g.mu.Lock()
	switch {
	case g.settled, len(g.servers) == 0, g.conns == nil:
	case time.Since(g.since) >= g.choice.Most, rests && isAfter(rest.NextTimer, g.since.Add(g.choice.Timers)):
		g.settled, g.doubt = true, g.choice.Doubt
		g.chooseLocked()
		g.Listen()
	case g.waiting == nil:
		g.waiting = time.AfterFunc(lookEvery, g.settle)
	default:
		g.waiting.Reset(lookEvery)
	}
	unreachable, chosen := g.unreachableLocked(), g.choice.Port
	g.mu.Unlock()
	for _, port := range unreachable {
		g.Remark("only the program itself can reach its port %s; requests go to port %s, and the variable PORT chooses another",
			port, chosen)
	}
}

// isAfter reports whether a timer fires after a moment, or that moment has passed.
func isAfter(timer, moment time.Time) bool { return timer.After(moment) || time.Now().After(moment) }

// unreachableLocked returns the ports that would be public on Linux, and that no remark has named.
func (g *Guest) unreachableLocked() (ports []string) {
	if !g.settled || len(g.servers) == 0 || g.doubt != nil || g.Remark == nil {
		return nil
	}
	for _, l := range g.listenersLocked() {
		isSpare := !l.Local && !l.Assigned && l.Port != g.choice.Port && l.Port != g.chooser.Ignored
		if isSpare && len(g.named) < mostNamed && !slices.Contains(g.named, l.Port) {
			g.named, ports = append(g.named, l.Port), append(ports, l.Port)
		}
	}
	return ports
}
