package agent

import (
	"context"
	"math"

	"github.com/wasmatrix/wasmatrix/capability"
)

// takeMessages runs a guest for each message of the spec's subject, until ctx ends. It returns when
// the guests have ended. The instances of a name share the messages.
//
// It calls announce after the first attempt to subscribe: an update stops the old instance then,
// and no message must fall between the two.
func (w *worker) takeMessages(ctx context.Context, announce func()) {
	defer w.running.Wait()
	subject := w.spec.GetOnMessage()
	id, err := w.session.Subscribe(ctx, capability.TypeMessaging, subject, false)
	for announce(); err != nil; id, err = w.session.Subscribe(ctx, capability.TypeMessaging, subject, false) {
		if w.failed(ctx, "subscribe to "+subject, err); ctx.Err() != nil {
			return
		}
	}
	slots := make(chan struct{}, w.spec.GetConcurrency())
	for ctx.Err() == nil {
		if _, m, err := w.session.Receive(ctx, id, math.MaxInt64); err == nil {
			w.startMessage(m, slots)
		} else {
			w.failed(ctx, "receive messages of "+subject, err)
		}
	}
	for _, m := range w.session.EndSubscription(id) {
		w.startMessage(m, slots)
	}
}

// startMessage waits for a slot, and starts the guest of a message. Nothing is retried.
func (w *worker) startMessage(m capability.Message, slots chan struct{}) {
	failed := func(why string) {
		w.agent.metrics.messages.WithLabelValues("failed").Inc()
		w.out.remark("the guest for a message to %s failed: %s", m.Subject, why)
	}
	slots <- struct{}{} // the end of life frees them all
	t := w.newTask("", "message to "+m.Subject, m.Data, map[string]string{"WASMATRIX_SUBJECT": m.Subject})
	err := w.start(t, func(e end) {
		defer func() { <-slots }()
		if e.failed() {
			failed(e.why)
			return
		}
		w.agent.metrics.messages.WithLabelValues("succeeded").Inc()
	})
	if err != nil {
		<-slots
		failed(err.Error())
	}
}
