package identity

import (
	"crypto/tls"
	"errors"
	"net"

	"github.com/google/uuid"
)

// IsForeignNode reports whether a server's handshake has failed because the caller is a node of
// another cluster. Such a caller asks for a node, and then rejects the certificate. Users and port
// scans ask for other names, or none.
//
// The caller has proved nothing, so this is only a hint.
func IsForeignNode(server *tls.Conn, handshake error) bool {
	alert, ok := errors.AsType[*net.OpError](handshake)
	if !ok || alert.Op != "remote error" {
		return false
	}
	name := server.ConnectionState().ServerName
	return name == AnyNode || uuid.Validate(name) == nil
}
