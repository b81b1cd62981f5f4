package provider

import (
	"math"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
)

// moveHere moves the link of a process to this follower, if that should borrow the writer's turn or
// has it. Other guests run on several nodes, which would keep taking the turn from each other.
func (c *sqlConn) moveHere(e *entry, s capability.Statement) {
	group, caller := c.host.cfg.Databases, c.call.Caller
	if !caller.Process || !e.databases || e.def.Settings.NoLoans || group == nil || c.inTransaction || c.hasState {
		return
	}
	fence := fenceOf(caller)
	if conn := group.ConnectHere(e.def.ID, c.name, s, fence); conn != nil {
		c.Close()
		c.link, c.borrows = replicaLink{Conn: conn, owner: caller.Database(), fence: fence}, true
	}
}

// leaveHere lets the next statement choose its node again, unless it needs the link.
func (c *sqlConn) leaveHere() {
	if c.borrows && !c.inTransaction && !c.hasState {
		c.Close()
	}
}

func fenceOf(c *capability.Caller) replica.Fence {
	return replica.Fence{Database: capability.VolumeOf(c.Name), Writer: c.Writer}
}

// DatabaseQuota returns the greatest size of a provider's databases. If this node doesn't know the
// provider yet, it sets no limit beside that of the guest's node.
func (h *Host) DatabaseQuota(providerID string) int64 {
	e, err := h.find(capability.Call{Grant: &capability.Grant{CapabilityId: providerID}}, capability.TypeSQL)
	if err != nil {
		return math.MaxInt64
	}
	return e.def.Settings.DatabaseQuota
}
