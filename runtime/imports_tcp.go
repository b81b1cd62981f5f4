package runtime

import "context"

var _ = offerFunctions([]hostFunction{
	{"tcp_connect", params(textArg, textArg), i32, tcpConnect, isCall},
	{"tcp_status", numberArg, i32, tcpStatus, isCall},
})

func tcpConnect(ctx context.Context, h *host) (int64, error) {
	id, address := h.takeCapability(), h.text("the address")
	session, err := h.ready()
	if err != nil {
		return 0, err
	}
	wasi := h.preview1()
	socket, err := h.sockets.Connect(ctx, session, id, address, wasi.Notifier())
	if err != nil {
		return 0, err
	}
	return int64(wasi.AddSocket(socket)), nil
}

func tcpStatus(_ context.Context, h *host) (int64, error) {
	number := h.take()
	if _, err := h.ready(); err != nil {
		return 0, err
	}
	socket := h.preview1().Socket(number)
	if socket == nil {
		return 0, invalidArgument("descriptor %d is not an open socket", number)
	}
	if connected, err := socket.Connected(); !connected || err != nil {
		return 0, err
	}
	local, remote := socket.Addrs()
	h.result = list(local.String(), remote.String())
	return 1, nil
}
