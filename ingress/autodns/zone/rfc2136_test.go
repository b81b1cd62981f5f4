//go:build all

package zone

import (
	"fmt"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/knot"
)

func TestRealServerTakesUpdates(t *testing.T) {
	s := knot.Start(t, knot.Config{Zones: []string{example}})
	for n := range 4 { // so that a transfer has several messages
		s.Add(fmt.Sprintf("large%d.example.test. 60 TXT %s", n, strings.Repeat(strings.Repeat("x", 250)+" ", 100)))
	}
	s.Add("example.test. 60 SRV 0 0 1 a.test.")
	open := func(secret string) *Access {
		a, err := Open(s.URL, secret)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	checkService(t, open(knot.Secret))
	wantError(t, open(knot.Secret).Add(t.Context(), "b.test", Record{Name: "b.test", Type: "TXT"}), "may update the zone b.test")
	wantError(t, open("d3Jvbmch").Add(t.Context(), example, Record{Name: example, Type: "TXT"}), "check the secret")
	_, err := open("d3Jvbmch").List(t.Context(), example)
	wantError(t, err, "may transfer the zone")
}
