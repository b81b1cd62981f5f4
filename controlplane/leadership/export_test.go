package leadership

// These let the tests of package leadership_test take single steps.

func (r *Recovery) AskVoters() bool { return r.askVoters() }

func (r *Recovery) NoteCopiesOf(voterID string) { r.noteCopiesOf(voterID) }

func (n *Notary) Follow() { n.follow() }

func (n *Notary) AsksForInstances() bool { return n.asks(instanceProofs) }

func (n *Notary) AsksForGrants() bool { return n.asks(grantProofs) }

func (n *Notary) Settings() map[string]string { return n.rules.Load().settings }
