package provider

import (
	"context"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var _ capability.Directory = (*Host)(nil)

// Find implements [capability.Directory].
func (h *Host) Find(c capability.Call) (any, error) {
	e, err := h.find(c, c.Grant.GetProviderType())
	if err != nil {
		return nil, err
	}
	switch d := drivers[e.def.Type]; {
	case e.here != nil:
		return d.local(h, e, c)
	case d.remote != nil:
		return d.remote(h.remote(e, c)), nil
	}
	return nil, h.elsewhere(e)
}

// Settings returns the settings of a provider, if this node knows valid ones.
func (h *Host) Settings(providerID string) (none capability.Settings, ok bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if e := h.entries[providerID]; e != nil && e.bad == nil {
		return e.def.Settings, true
	}
	return none, false
}

func (h *Host) elsewhere(e *entry) error {
	return capability.Errorf(capability.Unavailable, "node %s doesn't run provider %q", h.cfg.NodeName, e.def.ID)
}

// leads reports whether this node leads the Raft group that stores the data of a provider.
func (h *Host) leads(e *entry) bool {
	_, self := h.leaderOf(e)
	return self
}

// leaderOf returns the leader of that group, or "" if this node doesn't know it.
func (h *Host) leaderOf(e *entry) (nodeID string, self bool) {
	switch {
	case e.keys && h.cfg.Keys != nil:
		return h.cfg.Keys.Leader()
	case e.databases && h.cfg.Databases != nil:
		return h.cfg.Databases.Leader()
	}
	return "", false
}

// find returns the provider for a call if it exists, has the right type and is not stopped.
func (h *Host) find(c capability.Call, providerType string) (*entry, error) {
	id := c.Grant.GetCapabilityId()
	h.mu.RLock()
	e := h.entries[id]
	h.mu.RUnlock()
	switch {
	case e == nil && h.life.Err() != nil: // this node shuts down, so the caller must ask another
		return nil, capability.Errorf(capability.Unavailable, "node %s has stopped its providers", h.cfg.NodeName)
	case e == nil:
		return nil, capability.Errorf(capability.UnknownGrant, "provider %q doesn't exist", id)
	case e.def.Type != providerType:
		return nil, capability.Errorf(
			capability.InvalidRequest, "provider %q has type %s, but the call needs type %s", id, e.def.Type,
			providerType,
		)
	case e.bad != nil:
		return nil, capability.Errorf(capability.Unavailable, "provider %q: %w", id, e.bad)
	case e.provider.GetState() == pb.ProviderState_PROVIDER_STATE_STOPPED:
		return nil, capability.Errorf(capability.Unavailable, "provider %q is stopped", id)
	}
	return e, nil
}

// serving returns the engine of a local provider, even if its last health check failed: the call
// itself shows whether it works again.
func (e *entry) serving() (Engine, error) {
	engine, err := e.here.engine()
	if engine.Calls == nil {
		return engine, capability.Errorf(capability.Unavailable, "provider %q is not available: %w", e.def.ID, err)
	}
	return engine, nil
}

// asItIs is the [driver.local] of a type whose engine ends its calls in time by itself.
func asItIs(_ *Host, e *entry, _ capability.Call) (any, error) {
	engine, err := e.serving()
	return engine.Calls, err
}

// bounded ends a call to a local provider after a timeout, and when the provider is stopped.
type bounded struct {
	timeout time.Duration
	life    context.Context // the provider's
}

// begin returns the context for a call, and a function that ends it and adjusts the call's error.
func (b bounded) begin(ctx context.Context) (context.Context, func(*error)) {
	ctx, cancel := context.WithTimeout(ctx, b.timeout)
	stop := context.AfterFunc(b.life, cancel)
	return ctx, func(err *error) {
		stop()
		cancel()
		if *err != nil && b.life.Err() != nil {
			*err = capability.Errorf(
				capability.Unavailable,
				"the provider was stopped during the call; a write may have been carried out: %w", *err,
			)
		}
	}
}
