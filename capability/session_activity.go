package capability

// Activity is what a guest has begun outside of itself, and has not ended.
type Activity struct {
	// Statements reports whether a database is running a statement.
	Statements bool
	// Listens reports whether the guest has a TCP connection or a subscription, which may wake it.
	Listens bool
	// AwaitsReply reports whether the guest was the last to send on such a connection.
	AwaitsReply bool
}

// Activity returns the session's activity at this moment. Any goroutine may call it.
func (s *Session) Activity() Activity {
	a := Activity{Statements: s.statements.Load() > 0}
	s.inbox.mu.Lock()
	a.Listens = len(s.inbox.subs) > 0
	s.inbox.mu.Unlock()
	all := s.allLinks()
	all.mu.Lock()
	defer all.mu.Unlock()
	for l := range all.open {
		a.Listens = true
		a.AwaitsReply = a.AwaitsReply || !l.replied.Load()
	}
	return a
}
