package live

import "slices"

// A process in JavaScript can have children. Each has a Guest of its own for its events and its
// sleep. The connections all belong to the Guest of the main process, whichever of them serves.

// NewChild returns the guest of a child, behind the same gate. The caller must call [Guest.Leave].
func (g *Guest) NewChild() *Guest {
	main, child := g.Main(), New()
	child.Gate, child.main = main.Gate, main
	main.mu.Lock()
	defer main.mu.Unlock()
	main.children = append(main.children, child)
	return child
}

// Main returns the guest of the main process, which may be g itself.
func (g *Guest) Main() *Guest {
	if g.main != nil {
		return g.main
	}
	return g
}

// Leave notes that a child has ended. Its clients still get what it has written.
func (g *Guest) Leave() {
	g.Open(func() {}) // the old function refers to the child's whole run
	main := g.main
	g.Offer(nil)
	main.mu.Lock()
	defer main.mu.Unlock()
	main.children = slices.DeleteFunc(main.children, func(other *Guest) bool { return other == g })
	for _, c := range main.conns {
		if c.server == g {
			c.shutLocked(true)
		}
	}
	if main.probed == g {
		main.probed = main
	}
}

// postToLocked posts an event to the main process or to one of its children.
func (g *Guest) postToLocked(to *Guest, what Event, number uint32) {
	if to == g {
		g.postLocked(what, number)
	} else {
		to.Post(what, number)
	}
}
