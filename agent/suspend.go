package agent

import (
	"context"
	"sync"
	"time"

	"github.com/wasmatrix/wasmatrix/fact"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// A node that has lost contact with the leader doesn't know whether its process was replaced. The
// process's gate has closed with the lease, which parks the guest and its output. This file decides
// whether the gate opens again.

// suspendedFor is how long a process stays suspended before it is killed. By then, a cluster with a
// leader has replaced it, and that copy needs its clients and its locks on other servers.
const suspendedFor = 20 * time.Second

// awaitStop waits until a process that has started must stop. If the process is suspended then, it
// is killed, because another copy may be running.
func (p *process) awaitStop(c *contact, parts *sync.WaitGroup) {
	spec := p.rec.Load().GetSpec()
	// PostgreSQL and MySQL don't tell whether another writer has run, and would keep the locks.
	external := fact.WritesAlone(spec) && p.mount.disk.writer == 0
	if (fact.TakesOver(spec) || fact.RunsBeside(spec)) && !external {
		lapsed, stop := c.suspendOnLapse(p.instance)
		defer stop()
		parts.Go(func() { p.outlastLapses(c, lapsed) })
	}
	<-p.asked.Done()
}

// outlastLapses resumes the process after each loss of contact, or asks it to stop.
func (p *process) outlastLapses(c *contact, lapsed <-chan struct{}) {
	for {
		select {
		case <-lapsed:
		case <-p.asked.Done():
			return
		}
		began := time.Now()
		p.suspensions.Add(1)
		// A timer, because the check of the data may hang on this node's disk.
		limit := time.AfterFunc(suspendedFor, func() { p.ask(errNoContact) })
		p.out.remark("the process is suspended, because its node has lost contact with the leader")
		err := p.resume(c)
		limit.Stop()
		if err != nil {
			p.ask(err)
			return
		}
		p.out.remark("the process continues after %s", time.Since(began).Round(time.Millisecond))
	}
}

// resume waits for the leader's clearance, and opens the gate. It returns an error if the process
// must stop instead.
//
// A clearance says that no other copy runs now. A command or a new version may have run and ended
// meanwhile, so the process must also still be the writer of its data.
func (p *process) resume(c *contact) error {
	// Once the process asks for clearance, the leader may give its volume to another writer.
	if v := p.mount.disk.volume; v != nil {
		err := v.Sync(p.asked)
		if p.asked.Err() != nil {
			return context.Cause(p.asked)
		}
		if err != nil { // only a process that continues can still store its changes
			p.out.remarkOnce("the last changes of the volume wait in memory: %s", err)
		}
	}
	for c.awaitWithin(p.asked, p.instance) {
		err := p.mount.disk.check(p.asked, tables(p.mount.own, resuming))
		if yieldsVolume(err) {
			return err
		}
		if err == nil && c.resume(p.asked, p.instance) {
			return nil
		}
		if !retry.Pause(p.asked, diskEvery/10) {
			break
		}
		if err != nil {
			p.out.remarkOnce("the process waits for its data: %s", err)
		}
	}
	return context.Cause(p.asked)
}
