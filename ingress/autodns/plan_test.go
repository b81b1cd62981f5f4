package autodns

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/wasmatrix/wasmatrix/ingress/autodns/zone"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// In this test, the addresses 1 and 2 serve, 3 is down, and 9 is a stranger's.
func TestPlanTouchesOnlyItsOwnRecords(t *testing.T) {
	const mark = "a.b._wasmatrix.z TXT owner=me, "
	for _, c := range []struct {
		records string
		adopt   bool
		want    string
	}{
		{"z NS ns, a.b.z TXT spf", false, "kept +owner=me +1 +2"},
		{mark + "a.b.z A 1, a.b.z A 3, a.b.z A 9", false, "kept -3 +2"},
		{mark + "a.b.z A 3", false, "kept +1 +2 -3"},
		{mark + "a.b.z A 9", false, "foreign"},
		{mark + "a.b.z A 1 proxied", false, "kept +2 proxied"},
		{mark + "a.b._wasmatrix.z TXT owner=you, a.b.z A 3", false, "foreign"},
		{"a.b.z A 1, a.b.z A 3", false, "foreign"},
		{"a.b.z A 1 hour", true, "kept +owner=me +2 -1 +1"},
		{"a.b.z A 9, a.b.z AAAA ::9", true, "kept +owner=me +1 +2 -9 -::9"},
		{"a.b.z CNAME cdn", true, "foreign"},
		{"b.z NS ns", true, "outside"},
		{"*.z A 9", false, "foreign"},
		{"*.z A 1, *.z A 9", false, "kept +owner=me +1 +2"},
		{"*.z A 9", true, "kept +owner=me +1 +2"},
		{"*.z A 9, *.b.z A 1 proxied", false, "kept +owner=me +1 proxied +2 proxied"},
	} {
		v := view{owner: "me", names: []string{"a.b.z"}, wanted: []string{"1", "2"}, known: []string{"1", "2", "3"}}
		if c.adopt {
			v.adopt = v.names
		}
		var records []zone.Record
		for line := range strings.SplitSeq(c.records, ", ") {
			f := strings.Fields(line)
			r := zone.Record{Name: f[0], Type: f[1], Value: f[2], TTL: zone.TTL, Proxied: slices.Contains(f, "proxied")}
			if slices.Contains(f, "hour") {
				r.TTL = time.Hour
			}
			records = append(records, r)
		}
		e, steps := v.plan(newContent("z", records), "a.b.z")
		got := e.GetState()
		for _, s := range steps {
			got += map[bool]string{false: " +", true: " -"}[s.remove] + s.Value + map[bool]string{true: " proxied"}[s.Proxied]
		}
		if got != c.want {
			t.Errorf("%s, adopt %v: got %q, want %q", c.records, c.adopt, got, c.want)
		}
	}
}

func TestOnlyNamesThatAWildcardCoveredArePublished(t *testing.T) {
	const both = "b.z *.b.z"
	for lines, want := range map[string]string{
		"*.z A 9":                        both, // a forgotten node
		"bb.z MX mail":                   both,
		"b.z MX mail":                    "",
		"b.z A 9":                        "",
		"_dmarc.b.z TXT policy":          "",
		"_acme-challenge.b.z TXT answer": both,
		"a.b.z A 1, a.b._wasmatrix.z TXT owner=me":       both,
		"b.z MX later, _any.b._wasmatrix.z TXT owner=me": both,
	} {
		records := []zone.Record{{Name: "*.z", Type: "A", Value: "1"}}
		for line := range strings.SplitSeq(lines, ", ") {
			f := strings.Fields(line)
			records = append(records, zone.Record{Name: f[0], Type: f[1], Value: f[2]})
		}
		v := view{owner: "me", names: []string{"a.b.z"}, wanted: []string{"1"}, known: []string{"1"}}
		if got := strings.Join(v.between(newContent("z", records)), " "); got != want {
			t.Errorf("%s: got %q, want %q", lines, got, want)
		}
	}
}

func TestLeaderMayDieAfterAnyStep(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		some := func(label string, of ...string) []string {
			return sorted(rapid.SliceOf(rapid.SampledFrom(of)).Draw(t, label))
		}
		name := rapid.SampledFrom([]string{"z", "a.z", "*.z"}).Draw(t, "name")
		v := view{owner: "me", names: []string{name}, adopt: some("adopt", name, "b.z"), known: []string{"1", "2", "3", "::1"}}
		v.wanted = some("wanted", v.known...)
		var records []zone.Record
		for _, addr := range some("present", "1", "2", "3", "9", "::1", "::9") {
			records = append(records, zone.Record{Name: name, Type: map[bool]string{true: "A", false: "AAAA"}[isIPv4(addr)], Value: addr})
		}
		for _, owner := range some("owners", "me", "you") {
			records = append(records, content{zone: "z"}.mark(name, owner))
		}
		addresses := func() []string { return values(newContent("z", records).find(name, "A", "AAAA")) }
		promised, steps := v.plan(newContent("z", records), name)
		for n := 0; len(steps) > 0; n++ {
			before := addresses()
			if records = applied(records, steps[0]); n > 30 || len(before) > 0 && len(addresses()) == 0 {
				t.Fatalf("step %d, %v, leaves %v", n, steps[0], records)
			}
			if !slices.Equal(newContent("z", records).marked("me"), v.names) {
				t.Fatalf("%v comes before the mark", steps[0])
			}
			_, steps = v.plan(newContent("z", records), name)
		}
		if !slices.Equal(addresses(), promised.GetAddresses()) {
			t.Fatalf("the name has %v, want %v", addresses(), promised.GetAddresses())
		}
	})
}

func TestOnlyPublicAddressesAreFoundWithoutALabel(t *testing.T) {
	for _, c := range []struct{ ingress, ofHost, label, want string }{
		{"192.0.2.1", "192.0.2.7 2001:db8::1", "", "192.0.2.1"},
		{"[2001:db8::1]", "", "", "2001:db8::1"},
		{"10.0.0.1", "10.0.0.1 192.0.2.7 2001:db8::1", "", "192.0.2.7"},
		{"10.0.0.1", "192.0.2.7 192.0.2.8", "", "error"},
		{"100.64.0.1", "", "", "error"},
		{"127.0.0.1", "", "", "error"},
		{"10.0.0.1", "192.0.2.7", "public-ipv4=10.0.0.1", "10.0.0.1"},
		{"192.0.2.1", "", "public-ipv6=2001:DB8:0::1", "192.0.2.1 2001:db8::1"},
		{"192.0.2.1", "", "public-ipv4=none", ""},
		{"192.0.2.1", "", "public-ipv4=2001:db8::1", "error"},
	} {
		key, value, _ := strings.Cut(c.label, "=")
		var ofHost []netip.Addr
		for addr := range strings.FieldsSeq(c.ofHost) {
			ofHost = append(ofHost, netip.MustParseAddr(addr))
		}
		got, err := addressesOf(&pb.Node{
			IngressUrl: "http://" + c.ingress + ":80", Labels: map[string]string{key: value}, Capabilities: []string{AllAddresses},
		}, ofHost)
		if err != nil {
			got = append(got, "error")
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%v: got %v, %v", c, got, err)
		}
	}
}

func TestIPv6DoesNotReplaceIPv4(t *testing.T) {
	v := view{names: []string{"z"}, adopt: []string{"z"}, wanted: []string{"::1"}}
	if e, steps := v.plan(newContent("z", []zone.Record{{Name: "z", Type: "A", Value: "9"}}), "z"); len(steps) > 0 {
		t.Errorf("the adoption leaves %v", e)
	}
	nodes := []*pb.DNSEntry{{State: serving, Addresses: v.wanted}, {State: waiting, Addresses: []string{"2", "::2"}}}
	if wanted, _ := targets(nodes, nil); !slices.Equal(wanted, []string{"2", "::1"}) {
		t.Errorf("names get %v", wanted)
	}
}
