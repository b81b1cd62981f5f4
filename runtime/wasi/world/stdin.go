package world

import "io"

// StandardInput returns a stream of the guest's input. What one stream has read, others don't get.
func (g *Guest) StandardInput() *Input {
	if g.Stdin == nil {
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
