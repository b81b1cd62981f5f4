package bindings

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/store/blob/links"
)

// messagePublish waits for the provider, so that messages keep their order.
func messagePublish(c *native.Call) (any, error) {
	subject, data := c.Text(0), slices.Concat(c.Chunks(1)...)
	p, err := providerOf(c, capability.TypeMessaging)
	if err != nil {
		return nil, err
	}
	return blocking(c, func(ctx context.Context) (any, error) { return nil, p.session.Publish(ctx, p.id, subject, data) })
}

func messageRequest(c *native.Call) (any, error) {
	subject, data, wait := c.Text(0), slices.Concat(c.Chunks(1)...), time.Duration(int32(c.Int(2)))*time.Millisecond
	p, err := providerOf(c, capability.TypeMessaging)
	return native.Later(func(ctx context.Context) (any, error) {
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		answer, err := p.session.Ask(ctx, p.id, subject, data)
		return []any{subject, answer.Data}, err
	}), err
}

// subscriptions has the session's ids, which begin anew in each run.
type subscriptions struct {
	native.Handles[uint32]

	ofChild *capability.Session // outlasts the run; nil unless that is the child of a process
}

// Close ends the subscriptions of a child.
func (all *subscriptions) Close() {
	if all.ofChild == nil {
		return
	}
	for _, id := range all.All {
		_ = all.ofChild.Unsubscribe(id) // later messages are dropped in any case
	}
}

func messageSubscribe(c *native.Call) (any, error) {
	subject, each := c.Text(0), c.Bool(1)
	p, err := providerOf(c, capability.TypeMessaging)
	if err != nil {
		return nil, err
	}
	all := native.State[subscriptions](c.Run)
	if c.Process != nil && c.Process.Seat > 0 {
		all.ofChild = p.session
	}
	return blocking(c, func(ctx context.Context) (any, error) { // the run may end when it returns
		id, err := p.session.Subscribe(ctx, p.id, subject, each)
		if err != nil {
			return nil, err
		}
		return all.Add(id), nil
	})
}

func messageReceive(c *native.Call) (any, error) {
	id, err := native.State[subscriptions](c.Run).Get(c.Int(0))
	session := c.Session
	return native.Later(func(ctx context.Context) (any, error) {
		_, m, err := session.Receive(ctx, id, math.MaxInt64)
		return []any{m.Subject, m.Data, int64(session.Dropped())}, err
	}), err
}

func messageUnsubscribe(c *native.Call) (any, error) {
	all := native.State[subscriptions](c.Run).All
	if id, ok := all[c.Int(0)]; ok {
		delete(all, c.Int(0))
		c.Block(func() { _ = c.Session.Unsubscribe(id) }) // it may have been revoked
	}
	return nil, nil
}

// blobSign takes a bucket, a key and the SignOptions of app.ts.
func blobSign(c *native.Call) (any, error) {
	var o struct {
		Method      string `json:"method"`
		Route       string `json:"route"`
		ContentType string `json:"contentType"`
		ExpiresIn   int32  `json:"expiresIn"`
		MaxSize     int64  `json:"maxSize"`
		IfAbsent    bool   `json:"ifAbsent"`
	}
	c.Decode(2, &o)
	b, err := bucketOf(c, "signedURL", c.Text(1))
	if err != nil {
		return nil, err
	}
	if c.Links == nil {
		return nil, native.TypeError("this guest can't sign URLs")
	}
	if c.Request != nil && o.Route == "" {
		o.Route = c.Request.Pattern
	}
	u := links.URL{
		Name: b.blob(c.Text(1)), Method: o.Method, Route: o.Route, ContentType: o.ContentType,
		Expires: time.Duration(o.ExpiresIn) * time.Second, MaxSize: o.MaxSize, IfAbsent: o.IfAbsent,
	}
	return blocking(c, func(ctx context.Context) (any, error) { return c.Links.Sign(ctx, b.session, u) })
}
