package messaging

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/wasmatrix/wasmatrix/capability"
)

const (
	// signInTimeout limits how long a client may take until it has sent its token.
	signInTimeout = 5 * time.Second
	// maxConnect limits the first command of a client, as NATS does.
	maxConnect = server.MAX_CONTROL_LINE_SIZE
)

var connectVerb = []byte("CONNECT ")

// Greet tells a NATS client to switch to TLS, and checks its token before a server sees any of its
// bytes. It returns the encrypted connection, and the beginning of what the server must read: a
// CONNECT command without the token.
func Greet(client net.Conn, secure *tls.Config, check func(token string) error) (*tls.Conn, []byte, error) {
	if err := client.SetDeadline(time.Now().Add(signInTimeout)); err != nil {
		return nil, nil, err
	}
	greeting, err := json.Marshal(server.Info{
		ID: "wasmatrix", Name: "wasmatrix", Version: server.VERSION, Proto: server.PROTO, Headers: true,
		MaxPayload: capability.MaxMessage, AuthRequired: true, TLSRequired: true, TLSVerify: false,
	})
	if err != nil {
		return nil, nil, err
	}
	if _, err := fmt.Fprintf(client, "INFO %s\r\n", greeting); err != nil {
		return nil, nil, err
	}
	secured := tls.Server(client, secure)
	sent := bufio.NewReaderSize(secured, maxConnect)
	line, err := sent.ReadSlice('\n')
	if err != nil {
		return nil, nil, fmt.Errorf("read the first command: %w", err)
	}
	connect, token, err := asUser(line)
	if err == nil {
		err = check(token)
	}
	if err != nil {
		// The error of Write would only hide why the client is rejected.
		_, _ = secured.Write([]byte("-ERR 'Authorization Violation'\r\n"))
		return nil, nil, err
	}
	rest, err := sent.Peek(sent.Buffered())
	if err != nil {
		return nil, nil, err
	}
	return secured, append(connect, rest...), client.SetDeadline(time.Time{})
}

// asUser returns the CONNECT command of a user without the name and the token, and the token. The
// server never sees them.
func asUser(line []byte) (connect []byte, token string, err error) {
	if len(line) < len(connectVerb) || !bytes.EqualFold(line[:len(connectVerb)], connectVerb) {
		return nil, "", errors.New("the first command is not CONNECT")
	}
	sent := server.ClientOpts{Verbose: true, Pedantic: true, Echo: true} // the defaults of NATS
	if err := json.Unmarshal(line[len(connectVerb):], &sent); err != nil {
		return nil, "", fmt.Errorf("read the CONNECT command: %w", err)
	}
	options, err := json.Marshal(server.ClientOpts{ //nolint:gosec // without the fields for secrets
		Echo: sent.Echo, Verbose: sent.Verbose, Pedantic: sent.Pedantic, Lang: sent.Lang, Version: sent.Version,
		Protocol: sent.Protocol, Headers: sent.Headers, NoResponders: sent.NoResponders,
	})
	return fmt.Appendf(nil, "%s%s\r\n", connectVerb, options), sent.Token, err
}

// Admit connects a client that [Greet] has accepted to a server. The server's own greeting is
// dropped, since the client has had one.
func Admit(inside net.Conn, began []byte) error {
	if err := inside.SetDeadline(time.Now().Add(signInTimeout)); err != nil {
		return err
	}
	for one := make([]byte, 1); one[0] != '\n'; { // the rest belongs to the client
		if _, err := inside.Read(one); err != nil {
			return fmt.Errorf("read the greeting of the NATS server: %w", err)
		}
	}
	if _, err := inside.Write(began); err != nil {
		return fmt.Errorf("connect to the NATS server: %w", err)
	}
	return inside.SetDeadline(time.Time{})
}
