package network

import (
	"net"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/wasmatrix/wasmatrix/internal/listeners"
)

// Chooser chooses the server that gets the requests.
var Chooser = listeners.Chooser{Ignored: listeners.ProfilerPort}

// SetPort sets the variable PORT unless the instance has it. Many servers need it.
func SetPort() {
	if Chooser.Port = os.Getenv("PORT"); Chooser.Port == "" {
		_ = os.Setenv("PORT", listeners.DefaultPort) // fails only for invalid names
	}
}

// isLocal tells by their ports whether listeners have asked for loopback. Go's own sockets can't,
// because all of them are on loopback. The key "0" stands for the ports that Go assigns.
var isLocal sync.Map

// noteListener remembers the address that a program has asked for.
func noteListener(network, host, port string) {
	if number, err := net.LookupPort(network, port); err == nil {
		isLocal.Store(strconv.Itoa(number), strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback())
	}
}

// Describe returns the listener that has an address.
func Describe(at net.Addr) listeners.Listener {
	_, port, err := net.SplitHostPort(at.String())
	if err != nil { // a Unix socket
		return listeners.Listener{Port: at.String(), Local: true, Assigned: true}
	}
	local, asked := isLocal.Load(port)
	if !asked {
		local, _ = isLocal.Load("0")
	}
	return listeners.Listener{Port: port, Local: local == nil || local.(bool), Assigned: !asked}
}
