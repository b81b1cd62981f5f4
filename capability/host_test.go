package capability

import "testing"

func TestStarMatchesPublicHostsAtItsPort(t *testing.T) {
	r := httpRight(t, HTTPAsk, httpHost+"*:443", httpHost+"db.internal:8080")
	for _, host := range []string{"example.com", "10.0.0.1", "db.internal"} {
		if reach, err := r.Host(host, "443"); err != nil || reach != ReachPublic {
			t.Errorf("%s:443 has the reach %d, %v", host, reach, err)
		}
		if _, err := r.Host(host, "80"); err == nil {
			t.Errorf("%s:80 is allowed", host)
		}
	}
	for server, port := range map[string]string{"*:*": "1", "*:6379": "6379"} {
		if p, err := parseServer(server); err != nil || !p.matches("example.com", port) || p.reach() != ReachPublic {
			t.Errorf("%s is %+v, %v", server, p, err)
		}
	}
}
