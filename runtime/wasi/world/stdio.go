package world

import "io"

// StandardInput returns a stream of the guest's input. What one stream has read, others don't get.
func (c Call) StandardInput() *Input {
	g := c.Guest
	if g.Stdin == nil || c.IsRestricted() {
		return &Input{}
	}
	if g.typed == nil {
		p, from := g.NewPipe(), g.Stdin
		g.typed = p
		go func() { // nobody waits for it, as a terminal's Read may take forever
			_, err := io.Copy(p, from)
			if err == nil {
				err = io.EOF
			}
			p.Close(err)
		}()
	}
	return &Input{body: g.typed, common: true}
}

// StandardOutput returns a stream for the guest's output. That may be the response to a request, so
// a dependency writes to the errors instead.
func (c Call) StandardOutput() *Output {
	if c.IsRestricted() {
		return OutputTo(&c.Stderr)
	}
	return OutputTo(&c.Stdout)
}
