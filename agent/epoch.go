package agent

// raiseEpochLocked adopts the node's epoch in the cluster metadata. A higher epoch than before
// means that the node was declared lost: its instances were started elsewhere or given up, so they
// are stopped here. Records of ended instances stay, because no other node has taken them over.
func (a *Agent) raiseEpochLocked(epoch uint64) {
	if epoch <= a.epoch {
		return
	}
	a.epoch = epoch
	a.recorder.noteNumber(metaEpoch, epoch)
	select {
	case <-a.resumed:
		a.dropTakenLocked(true)
	default: // after a power failure, this node may be the only one that knows what it has recovered
		a.dropTakenLocked(false)
	}
}

// dropTakenLocked stops the instances of earlier epochs, with or without those from the journal.
func (a *Agent) dropTakenLocked(recovered bool) {
	dropped := 0
	for id, i := range a.live {
		if i.rec.Load().GetNodeEpoch() < a.epoch && (recovered || !i.resumes) {
			a.stopLocked(id, true, errStopped)
			dropped++
		}
	}
	if dropped > 0 {
		a.log.Warn("this node was declared lost while it was unreachable; stopping instances that may now run elsewhere",
			"epoch", a.epoch, "instances", dropped)
	}
}

// Epoch returns the highest epoch of this node that the agent has heard of.
func (a *Agent) Epoch() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.epoch
}
