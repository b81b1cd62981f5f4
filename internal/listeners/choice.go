package listeners

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// DefaultPort is the value of the variable PORT unless the instance sets it.
	DefaultPort = "8080"
	// ProfilerPort is where Go programs serve net/http/pprof by convention.
	ProfilerPort = "6060"
)

// Listener describes a socket that accepts connections.
type Listener struct {
	Port     string // or the path of a Unix socket
	Local    bool   // on Linux, other hosts couldn't reach it
	Assigned bool   // the program has left the port to the system
}

// Parse is the inverse of [Listener.String].
func Parse(word string) Listener {
	flags, port, _ := strings.Cut(word, ":")
	return Listener{Port: port, Local: strings.Contains(flags, "l"), Assigned: strings.Contains(flags, "a")}
}

// String returns the form in which guests report a listener, such as ":3000" or "la:32769".
func (l Listener) String() string {
	word := ":" + l.Port
	if l.Assigned {
		word = "a" + word
	}
	if l.Local {
		word = "l" + word
	}
	return word
}

// Patience says how long requests wait for a better listener. The wait ends early when the program
// has nothing in progress, and no timer within Timers.
type Patience struct {
	Timers, Most time.Duration
}

// Choice is the listener that gets the requests.
type Choice struct {
	Listener
	Patience

	// Doubt is an error if another listener could be meant as well.
	Doubt error
}

// Chooser chooses for one run of a program.
type Chooser struct {
	// Port is the variable PORT as the user has set it, or "".
	Port string
	// Ignored gets no requests unless it is Port. It may be "".
	Ignored string

	served *Listener
	// passed has the ports that were open beside served. They don't inherit its visitors when it
	// closes, as it does during a shutdown.
	passed []string
}

// The ranks of listeners, from the best to the worst.
const (
	certain = iota
	localOnDefaultPort
	public
	local
	publicAssigned
	localAssigned
)

func (c *Chooser) rank(l Listener) int {
	switch {
	case c.Port != "" && l.Port == c.Port, c.Port == "" && l.Port == DefaultPort && !l.Local:
		return certain
	case c.Port == "" && l.Port == DefaultPort:
		return localOnDefaultPort
	case l.Assigned && l.Local:
		return localAssigned
	case l.Assigned:
		return publicAssigned
	case l.Local:
		return local
	}
	return public
}

// Choose takes the open listeners, the oldest first. It reports false if none may get requests.
func (c *Chooser) Choose(open []Listener) (Choice, bool) {
	open = slices.DeleteFunc(slices.Clone(open), func(l Listener) bool { return !c.mayServe(l) })
	if len(open) == 0 {
		return Choice{}, false
	}
	best := slices.MinFunc(open, func(a, b Listener) int { return cmp.Compare(c.rank(a), c.rank(b)) })
	if n := slices.IndexFunc(open, c.isServed); n >= 0 && c.rank(open[n]) == c.rank(best) {
		best = open[n]
	}
	choice := Choice{Listener: best}
	switch c.rank(best) {
	case certain:
		return choice, true
	case localOnDefaultPort, public:
		choice.Patience = Patience{Timers: 50 * time.Millisecond, Most: time.Second}
	default:
		choice.Patience = Patience{Timers: 5 * time.Second, Most: 15 * time.Second}
	}
	choice.Doubt = c.doubt(best, open)
	return choice, true
}

func (c *Chooser) isServed(l Listener) bool { return c.served != nil && l.Port == c.served.Port }

func (c *Chooser) mayServe(l Listener) bool {
	switch {
	case c.Ignored != "" && l.Port == c.Ignored && l.Port != c.Port:
		return false
	case c.served == nil, c.isServed(l):
		return true
	}
	return c.rank(l) <= c.rank(*c.served) && !slices.Contains(c.passed, l.Port)
}

// doubt returns an error if best has a rival: a listener of its rank, or a public one while best is
// local.
func (c *Chooser) doubt(best Listener, open []Listener) error {
	const mostNamed = 8
	ports := []string{best.Port}
	for _, l := range open {
		rivals := c.rank(l) == c.rank(best) || best.Local && !l.Local
		if rivals && !slices.Contains(ports, l.Port) && len(ports) < mostNamed {
			ports = append(ports, l.Port)
		}
	}
	if len(ports) == 1 {
		return nil
	}
	return fmt.Errorf("the program listens on the ports %s, and it is unclear which one is for visitors; "+
		"set the variable PORT to that port with --env", strings.Join(ports, " and "))
}

// Serve is like [Chooser.Choose], for a program that gets requests. From then on, only a better
// listener can replace the chosen one, or an equal one that opens after it has closed.
func (c *Chooser) Serve(open []Listener) (Choice, bool) {
	choice, ok := c.Choose(open)
	isOpen := func(port string) bool {
		return slices.ContainsFunc(open, func(l Listener) bool { return l.Port == port })
	}
	if !ok {
		c.passed = slices.DeleteFunc(c.passed, func(port string) bool { return !isOpen(port) })
		return choice, false
	}
	c.served, c.passed = &choice.Listener, nil
	for _, l := range open {
		if l.Port != choice.Port {
			c.passed = append(c.passed, l.Port)
		}
	}
	return choice, true
}
