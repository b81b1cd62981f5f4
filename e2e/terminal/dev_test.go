//go:build all

package terminal

import (
	"net"
	"regexp"
	"testing"
)

// This runs before the parallel tests, because one of them also has a cluster for development.
func TestDevSaysThatItsUsualPortIsTaken(t *testing.T) {
	if l, err := net.Listen("tcp", "127.0.0.1:8080"); err == nil { // otherwise, another program has the port
		defer l.Close()
	}
	u := newUser(t)
	u.types(line{typed: "wasmatrix dev actor.wasm --count 2",
		shows: "error: flag \"--count\" must come before the module: `wasmatrix dev --count=2 actor.wasm`;", code: 2})
	x := u.starts(away("exec wasmatrix dev --no-open --count=2 --http /page " + page))
	x.Shows("note: serving ")
	port := regexp.MustCompile(`note: port 8080 is used by another program, so this cluster receives HTTP requests on port (\d+)`).
		FindStringSubmatch(x.Screen())
	if port == nil {
		t.Fatal(x.Screen())
	}
	url := "http://127.0.0.1:" + port[1] + "/page"
	x.Shows(url)
	u.types(
		line{typed: "curl -s " + url, shows: "welcome"},
		line{typed: away("wasmatrix ps -q | wc -l"), prints: "2"},
		line{typed: away("wasmatrix kv put b k --value v >/dev/null && wasmatrix status | grep -c -e ^backup -e ^leader"), prints: "1"},
	)
	x.Type("\x03") // Ctrl+C
	if code := x.Exited(); code != 0 {
		t.Errorf("exit code %d\n%s", code, x.Screen())
	}
}
