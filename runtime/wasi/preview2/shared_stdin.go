package preview2

import "io"

// stdin returns a stream of the guest's input. What one stream has read, others don't get.
func (g *Guest) stdin() *input {
	if g.Stdin == nil {
		return &input{}
	}
	if g.typed == nil {
		p, from := newPipe(g.notify), g.Stdin
		g.typed = p
		go func() { // nobody waits for it, as a terminal's Read may take forever
			_, err := io.Copy(p, from)
			if err == nil {
				err = io.EOF
			}
			p.close(err)
		}()
	}
	return &input{body: g.typed, common: true}
}
