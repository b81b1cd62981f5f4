package provider

import (
	"context"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/raftgroup"
	"github.com/wasmatrix/wasmatrix/internal/retry"
)

// localMessaging calls a messaging provider on this node for one instance.
type localMessaging struct {
	boundedMessaging

	host *Host
	*entry
	call capability.Call
}

// Subscribe implements [capability.Messaging]. The subscription outlives the engine: if the
// provider is stopped, changed or moved to another node, it subscribes again as soon as possible.
// Messages in between are lost.
func (l localMessaging) Subscribe(
	ctx context.Context, subject, queue string, deliver func(capability.Message),
) (capability.Subscription, error) {
	first, err := l.boundedMessaging.Subscribe(ctx, subject, queue, deliver)
	if err != nil {
		return nil, err
	}
	life, end := context.WithCancel(l.host.life)
	k := &keptSubscription{end: end, ended: make(chan struct{})}
	again := func(m capability.Messaging) (capability.Subscription, error) {
		return m.Subscribe(life, subject, queue, deliver)
	}
	go func() {
		defer close(k.ended)
		l.host.keep(life, l.call, first, l.here.ctx.Done(), again)
	}()
	return k, nil
}

// keptSubscription is a subscription that is renewed when its engine is closed.
type keptSubscription struct {
	end   context.CancelFunc
	ended chan struct{}
}

// Close implements [capability.Subscription].
func (k *keptSubscription) Close() error {
	k.end()
	<-k.ended
	return nil
}

// keep renews a subscription until life ends. over is closed when the current engine ends.
func (h *Host) keep(
	life context.Context, c capability.Call, sub capability.Subscription, over <-chan struct{},
	subscribe func(capability.Messaging) (capability.Subscription, error),
) {
	for {
		select {
		case <-over:
		case <-life.Done():
		}
		_ = sub.Close() // the engine or the guest's subscription has ended
		for sub = nil; sub == nil; {
			if life.Err() != nil {
				return
			}
			if sub, over = h.again(c, subscribe); sub != nil {
				break
			}
			retry.Pause(life, raftgroup.RetryDelay)
		}
	}
}

// again subscribes to the provider as it is now. The returned channel is closed when its engine
// ends. It is nil if other nodes run the provider, since remote subscriptions renew themselves.
func (h *Host) again(
	c capability.Call, subscribe func(capability.Messaging) (capability.Subscription, error),
) (capability.Subscription, <-chan struct{}) {
	e, err := h.find(c, capability.TypeMessaging)
	if err != nil {
		return nil, nil
	}
	var m capability.Messaging = &remoteMessaging{h.remote(e, c)}
	var over <-chan struct{}
	if e.here != nil {
		if m, err = boundedMessagingOf(e, c.Caller); err != nil {
			return nil, nil
		}
		over = e.here.ctx.Done()
	}
	sub, err := subscribe(m)
	if err != nil {
		return nil, nil
	}
	return sub, over
}
