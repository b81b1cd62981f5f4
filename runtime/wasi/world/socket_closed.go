package world

// closedSocketFunctions returns the functions for listening and for UDP, which all fail.
func closedSocketFunctions() Functions {
	all := Functions{}
	for name, err := range map[string]error{
		"wasi:sockets/udp-create-socket#create-udp-socket": errAccessDenied,
		"wasi:sockets/types#[static]udp-socket.create":     errAccessDenied,

		tcpMethod2 + "start-bind": errAccessDenied, tcpMethod2 + "finish-bind": errNotInProgress,
		tcpMethod2 + "start-listen": errAccessDenied, tcpMethod2 + "finish-listen": errNotInProgress,
		tcpMethod2 + "accept": errInvalidState, tcpMethod3 + "bind": errAccessDenied, tcpMethod3 + "listen": errAccessDenied,
	} {
		all[name] = func(c Call) { c.socketFailed(err) }
	}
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
