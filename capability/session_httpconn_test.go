package capability

import (
	"testing"
)

func TestProcessConnectsOnlyToAddressesThatTheNodeHasFound(t *testing.T) {
	s, engines := offline()
	send := func(method, host string, field HTTPField) error {
		r := &HTTPRequest{Method: method, URL: "http://" + host, Header: []HTTPField{field}}
		return second(s.RequestOfProcess(t.Context(), TypeHTTP, r))
	}
	found, other := HTTPField{"Address", loopback.String()}, HTTPField{"Address", "127.0.0.2"}
	want(t, send(stepDial, "db.shop.test", found), NotFound)
	want(t, second(s.Lookup(t.Context(), TypeTCP, "db.shop.test")), OK)
	for _, host := range []string{"db.shop.test", "localhost", loopback.String()} {
		want(t, send(stepDial, host, other), NotFound)
		want(t, send(stepDial, host, found), OK)
	}
	want(t, send("GET", "db.shop.test", HTTPField{connField, "1"}), OK)
	want(t, send("GET", "db.shop.test", HTTPField{connField, "4"}), Conflict)

	engines[TypeHTTP] = web{} // like a provider on another node, it keeps no connections
	want(t, send("GET", "db.shop.test", HTTPField{connField, "1"}), Conflict)
	want(t, send(stepDial, "db.shop.test", found), Unavailable)
}
