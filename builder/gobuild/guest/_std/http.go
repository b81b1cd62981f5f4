package http

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http/httptrace"
)

// WasmatrixDial opens one connection of a Transport.
type WasmatrixDial interface {
	Dial(ctx context.Context, dialer func(context.Context) (net.Conn, error)) (net.Conn, error)
	ByNode() bool
	Handshake(ctx context.Context) (*tls.ConnectionState, error)
	End(error) error
}

// WasmatrixPlan is set by package glue.
var WasmatrixPlan func(ctx context.Context, t *Transport, scheme, address string, proxy, upgrade bool) WasmatrixDial

type wasmatrixKey struct{}

func wasmatrixDialOf(ctx context.Context) WasmatrixDial {
	d, _ := ctx.Value(wasmatrixKey{}).(WasmatrixDial)
	return d
}

func (t *Transport) wasmatrixPlan(ctx context.Context, cm connectMethod) context.Context {
	return context.WithValue(ctx, wasmatrixKey{}, WasmatrixPlan(ctx, t, cm.targetScheme, cm.addr(), cm.proxyURL != nil, cm.onlyH1))
}

func (t *Transport) wasmatrixDial(ctx context.Context, network, address string) (net.Conn, error) {
	return wasmatrixDialOf(ctx).Dial(ctx, func(ctx context.Context) (net.Conn, error) {
		return t.dial(context.WithValue(ctx, wasmatrixKey{}, nil), network, address)
	})
}

// wasmatrixTLS lets the node do the handshake.
func (pc *persistConn) wasmatrixTLS(ctx context.Context, trace *httptrace.ClientTrace) (err error) {
	if limit := pc.t.TLSHandshakeTimeout; limit != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, tlsHandshakeTimeoutError{})
		defer cancel()
	}
	if trace != nil && trace.TLSHandshakeStart != nil {
		trace.TLSHandshakeStart()
	}
	var state tls.ConnectionState
	if pc.tlsState, err = wasmatrixDialOf(ctx).Handshake(ctx); err != nil {
		if pc.conn.Close(); ctx.Err() != nil {
			err = context.Cause(ctx)
		}
	} else if pc.tlsState != nil {
		state = *pc.tlsState
	}
	if trace != nil && trace.TLSHandshakeDone != nil {
		trace.TLSHandshakeDone(state, err)
	}
	return err
}

// wasmatrixForRetry returns an error from which Go draws the right conclusion. It would take every
// error of the node for a broken connection.
func wasmatrixForRetry(err error) error {
	var ofNode interface{ WasmatrixUnsent() bool }
	switch {
	case !errors.As(err, &ofNode):
		return err
	case ofNode.WasmatrixUnsent():
		return nothingWrittenError{err}
	}
	return errors.ErrUnsupported
}
