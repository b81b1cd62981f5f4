package destination

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// atHome gives the test a home directory without a login or a node, and returns it.
func atHome(t *testing.T) string {
	t.Helper()
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", filepath.Join(home, ".config"))
	t.Setenv("WASMATRIX_DATA_DIR", home)
	return home
}

func writeLogin(t *testing.T, s Session) {
	t.Helper()
	if err := s.Write(); err != nil {
		t.Fatal(err)
	}
}

func TestCommandsUseTheLastLogin(t *testing.T) {
	atHome(t)
	given, stored := identity.NewUserToken(identity.Fingerprint{1}).Reveal(), identity.NewUserToken(identity.Fingerprint{2}).Reveal()
	check := func(addr, token, wantAddr, wantToken string) {
		t.Helper()
		to, err := Of(addr, token)
		gotToken := ""
		if to.Token != nil {
			gotToken = to.Token.Reveal()
		}
		if err != nil || to.Addr != wantAddr || gotToken != wantToken {
			t.Errorf("--addr %q: %s with token %q, %v; want %s with %q", addr, to.Addr, gotToken, err, wantAddr, wantToken)
		}
	}
	check("", "", DefaultAddr, "")
	check("", given, DefaultAddr, given)
	writeLogin(t, Session{Addr: "10.0.0.5:7401", Token: stored})
	check("", "", "10.0.0.5:7401", stored)
	check("10.0.0.5:7401", "", "10.0.0.5:7401", stored)
	check("10.0.0.5", "", "10.0.0.5:7401", stored)
	check("", given, "10.0.0.5:7401", given)
	check("127.0.0.1", given, "127.0.0.1:7401", given)
	check("unix:/run/node.sock", "", "unix:/run/node.sock", "")
	path, err := SessionPath()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	check("127.0.0.1", given, "127.0.0.1:7401", given)
	check("unix:/run/node.sock", "", "unix:/run/node.sock", "")
	if _, err := Of("", ""); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("a damaged file: %v", err)
	}
}
