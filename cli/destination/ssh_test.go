package destination

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/tunnel"
	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// fakeSSH forwards like `ssh -W`, except for some hosts. Package e2e/sshhosts uses the real one.
const fakeSSH = `#!/usr/bin/env bash
if [ "$1" = -G ]; then exit 0; fi
case ${!#} in
dead) echo 'ssh: connect to host dead port 22: No route to host' >&2; exit 255 ;;
strict) echo 'channel 0: open failed: administratively prohibited: open failed' >&2; exit 255 ;;
denied) echo 'Permission denied' >>"$0.denied"; cat "$0.denied" >&2; exit 255 ;;
restarting) if mkdir "$0.asked"; then echo 'channel 0: open failed: connect failed: Connection refused' >&2; exit 255; fi ;;
esac
while [ "$1" != -W ]; do shift; done
exec 3<>"/dev/tcp/${2/://}" 2>/dev/null
cat <&0 >&3 &
exec cat <&3
`

// signInThrough stores a login with SSH hosts, and returns the destination of the next command.
func signInThrough(t *testing.T, cluster *identity.Keeper, hosts ...tunnel.Host) Destination {
	t.Helper()
	atHome(t)
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "ssh"), []byte(fakeSSH), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("WASMATRIX_DATA_DIR", bin)
	s := &Session{Addr: hosts[0].Addr, Token: identity.NewUserToken(cluster.Current().Fingerprint()).Reveal(), SSH: hosts}
	if err := s.Write(); err != nil {
		t.Fatal(err)
	}
	to, err := Of("", "")
	if err != nil {
		t.Fatal(err)
	}
	return to
}

func TestOnlyOneCommandWaitsForADeadSSHHost(t *testing.T) {
	own := newKeeper(t)
	dead, living := tunnel.Host{Target: "dead", Addr: "127.0.0.1:1"}, tunnel.Host{Target: "b", Addr: openPort(t, own)}
	to, noted := signInThrough(t, own, dead, living), ""
	conn, err := to.Connect(t.Context(), func(format string, args ...any) { noted += fmt.Sprintf(format, args...) })
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if want := "dead: ssh: connect to host dead port 22: No route to host; continuing through b"; noted != want {
		t.Errorf("noted %q, want %q", noted, want)
	}
	if next, err := Of("", ""); err != nil || !slices.Equal(next.SSH, []tunnel.Host{living, dead}) {
		t.Errorf("the next command tries %v, %v", next.SSH, err)
	}
}

func TestSSHWaitsForARestartingNodeButRepeatsNoRefusedLogin(t *testing.T) {
	own := newKeeper(t)
	addr, noted := openPort(t, own), ""
	to := signInThrough(t, own, tunnel.Host{Target: "denied", Addr: addr}, tunnel.Host{Target: "restarting", Addr: addr})
	to.Wait = time.Minute
	conn, err := to.Connect(t.Context(), func(format string, args ...any) { noted += fmt.Sprintf(format, args...) })
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if want := "denied: Permission denied; continuing through restarting"; noted != want {
		t.Errorf("noted %q, want %q", noted, want)
	}
}

func TestErrorHasTheReasonOfEachSSHHost(t *testing.T) {
	addr := openPort(t, newKeeper(t))
	to := signInThrough(t, newKeeper(t),
		tunnel.Host{Target: "dead", Addr: addr}, tunnel.Host{Target: "strict", Addr: addr}, tunnel.Host{Target: "c", Addr: addr})
	_, err := to.Connect(t.Context(), nil)
	for _, want := range []string{"No route to host", "AllowTcpForwarding", "c: the token belongs to another cluster"} {
		if err = to.Advise(err); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v; want %q", err, want)
		}
	}
}

func TestSSHIsOnlyForTheNodesOfTheLogin(t *testing.T) {
	own := newKeeper(t)
	hosts := []tunnel.Host{{Target: "a", Addr: "10.0.0.5:7401"}, {Target: "b", Addr: "10.0.0.6:7401"}}
	signInThrough(t, own, hosts...)
	colleague := identity.NewUserToken(own.Current().Fingerprint()).Reveal()
	stranger := identity.NewUserToken(newKeeper(t).Current().Fingerprint()).Reveal()
	for i, c := range []struct {
		addr, token string
		want        []tunnel.Host
	}{
		{"", colleague, hosts},
		{"10.0.0.6", "", hosts[1:]},
		{"10.0.0.6", colleague, hosts[1:]},
		{"10.0.0.6", stranger, nil},
		{"10.0.0.7", "", nil},
	} {
		if to, err := Of(c.addr, c.token); err != nil || !slices.Equal(to.SSH, c.want) {
			t.Errorf("case %d: through %v, %v; want %v", i, to.SSH, err, c.want)
		}
	}
}
