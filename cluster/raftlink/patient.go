package raftlink

import (
	"time"

	"github.com/wasmatrix/wasmatrix/internal/stall"
)

// patientConn is a connection on which Raft sends requests. Raft gives each request a deadline. A
// batch of entries or a snapshot that needs longer on a slow link would be sent again forever.
type patientConn struct{ stall.Conn }

// SetDeadline limits only the time without progress. Raft calls it before each request.
func (c *patientConn) SetDeadline(at time.Time) error {
	if c.Patience = 0; !at.IsZero() {
		c.Patience = max(time.Until(at), time.Second) // this process may just have been paused
	}
	return nil
}
