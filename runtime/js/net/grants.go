package jsnet

import "github.com/wasmatrix/wasmatrix/runtime/js/native"

// reach returns how far a grant reaches for a host and port, or -1 if it doesn't allow them.
func reach(c *native.Call) (any, error) {
	if grant, host, port := c.Text(0), c.Text(1), c.Text(2); c.Session != nil {
		if found, ok := c.Session.ReachOf(grant, host, port); ok {
			return int(found), nil
		}
	}
	return -1, nil
}
