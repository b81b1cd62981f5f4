package world

// udpFunctions returns the functions for UDP, which all fail.
func udpFunctions() Functions {
	deny := func(c Call) { c.socketFailed(errAccessDenied) }
	all := Functions{"wasi:sockets/udp-create-socket#create-udp-socket": deny, "wasi:sockets/types#[static]udp-socket.create": deny}
	for resource, methods := range map[string][]string{
		"udp#[method]udp-socket": {
			"start-bind", "finish-bind", "stream", "local-address", "remote-address", "address-family", "unicast-hop-limit",
			"set-unicast-hop-limit", "receive-buffer-size", "set-receive-buffer-size", "send-buffer-size", "set-send-buffer-size",
			"subscribe",
		},
		"udp#[method]incoming-datagram-stream": {"receive", "subscribe"},
		"udp#[method]outgoing-datagram-stream": {"check-send", "send", "subscribe"},
		"types#[method]udp-socket": {
			"bind", "connect", "disconnect", "send", "receive", "get-local-address", "get-remote-address", "get-address-family",
			"get-unicast-hop-limit", "set-unicast-hop-limit", "get-receive-buffer-size", "set-receive-buffer-size",
			"get-send-buffer-size", "set-send-buffer-size",
		},
	} {
		for _, method := range methods {
			all["wasi:sockets/"+resource+"."+method] = func(c Call) { c.Arg(0).Object() } // there are none, so this fails
		}
	}
	return all
}
