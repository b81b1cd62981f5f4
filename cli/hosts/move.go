package hosts

import (
	"context"
	"maps"
	"slices"
)

// A cluster of one host has chosen its address without knowing the later hosts. If they don't reach
// that address, its node moves to one that they do.

// chooseNetwork is like checkNetwork, but may plan that move.
func (s *setup) chooseNetwork(ctx context.Context) error {
	err, h := s.checkNetwork(ctx), s.first
	second := find(s.hosts, func(other *host) bool { return other != h && !other.empty() })
	alone := second == nil && unnamed([]*host{h}, s.members) == ""
	if err == nil || !alone || !s.unreached || !h.member() || !h.config.ours() || h.config.get("bind") != h.addr.String() {
		return err
	}
	h.moves, h.former = true, h.addr
	if s.checkNetwork(ctx) != nil { // the first error is about the address that the user knows
		return err
	}
	s.c.IO.Remark("the new hosts can't reach %s at %s, so its node restarts at %s; other logins need that address",
		h.target, h.former, h.addr)
	return h.failed(s.checkConfig(ctx, h, h.program()))
}

// move restarts the first node at its new address.
func (s *setup) move(ctx context.Context) error {
	h := s.first
	if !h.moves {
		return nil
	}
	c, err := h.config.without(slices.Collect(maps.Keys(h.addressSettings()))...)
	if err == nil {
		c, err = c.with(h.addressSettings())
	}
	if err == nil {
		s.say(h, "restarting at %s", h.addr)
		err = h.configure(ctx, c, restart)
	}
	if err == nil {
		err = h.await(ctx, s.c.Timeout, h.pid)
	}
	if err == nil {
		err = h.query(ctx, &s.members, "members")
	}
	return h.failed(err)
}

// addressSettings returns the settings that give the host's node its address.
func (h *host) addressSettings() settings {
	if slices.Contains(h.addrs, h.addr) {
		return settings{"bind": h.addr.String()}
	}
	return settings{"bind": "0.0.0.0", "advertise": h.addr.String()} // behind NAT
}
