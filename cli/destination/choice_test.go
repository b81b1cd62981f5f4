package destination

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// listenAt opens a socket at which a server without services answers.
func listenAt(t *testing.T, path string) {
	t.Helper()
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	server := rpc.NewServer(rpc.ServerConfig{})
	t.Cleanup(server.Stop)
	go func() { _ = server.Serve(ln) }() // it ends with the test
}

func wantChoices(t *testing.T, addr, token, want string) {
	t.Helper()
	to, err := Of(addr, token)
	var got []string
	for _, choice := range to.Choices(t.Context()) {
		got = append(got, filepath.Base(choice.Addr))
	}
	if err != nil || strings.Join(got, " ") != want {
		t.Errorf("--addr %q may mean %v, want %s: %v", addr, got, want, err)
	}
}

func TestEachClusterIsAChoiceUnlessOneIsNamed(t *testing.T) {
	t.Chdir(atHome(t))
	t.Setenv("WASMATRIX_DATA_DIR", ".") // the paths of sockets must be short
	token := identity.NewUserToken(identity.Fingerprint{1}).Reveal()
	for _, name := range []string{NameDev, NameLogin} {
		if _, err := Of(name, ""); err == nil || !strings.Contains(err.Error(), "--addr "+name) {
			t.Errorf("%s doesn't exist: %v", name, err)
		}
	}
	writeLogin(t, Session{Addr: "10.0.0.5:7401", Token: token})
	wantChoices(t, "", "", "10.0.0.5:7401")
	listenAt(t, DevSocket("."))
	wantChoices(t, "", "", "unix:dev.sock 10.0.0.5:7401")
	listenAt(t, rpc.SocketPath("."))
	wantChoices(t, "", "", "unix:node.sock unix:dev.sock 10.0.0.5:7401")

	wantChoices(t, "", token, "10.0.0.5:7401")
	wantChoices(t, NameLogin, token, "10.0.0.5:7401")
	for addr, want := range map[string]string{
		NameLocal: "unix:node.sock", NameDev: "unix:dev.sock", NameLogin: "10.0.0.5:7401", "dev:7401": "dev:7401",
	} {
		wantChoices(t, addr, "", want)
	}
	path, err := SessionPath()
	if err == nil {
		err = os.Remove(path)
	}
	if err != nil {
		t.Fatal(err)
	}
	wantChoices(t, "", "", "unix:node.sock unix:dev.sock")
}
