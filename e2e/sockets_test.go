//go:build all

package e2e

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/internal/guest"
)

func TestRevokingAPermissionEndsItsConnections(t *testing.T) {
	t.Parallel()
	n := product.Form(t, 1).Any()
	waitProvider(t, n, "tcp", "running")
	server, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(n.IP)})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	address := server.Addr().String()
	n.Run("--name", "client", "--restart", "on-failure", "--capability", "tcp=tcp:connect:"+address,
		guest.C(t, "../runtime/testdata/sockets/blocking.c"), "--", address)
	if err := server.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	conn, err := server.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, err := io.ReadAll(conn); err != nil || string(got) != "one two" {
		t.Fatalf("the server has received %q, %v", got, err)
	}
	n.JSON(&[]any{}, "capability", "revoke", "client", "tcp")
	waitPrinted(t, n, "client", "receive: Permission denied", 0)
}
