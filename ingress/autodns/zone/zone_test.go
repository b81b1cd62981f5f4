package zone

import (
	"slices"
	"strings"
	"testing"
)

const example = "example.test"

// checkService adds and removes each kind of record twice. The zone must have an SRV record.
func checkService(t *testing.T, s Service, more ...Record) {
	t.Helper()
	before, err := s.List(t.Context(), example)
	if err != nil || !slices.ContainsFunc(before, func(r Record) bool { return r.Type == "SRV" }) {
		t.Fatalf("the list lacks the SRV record: %v", err)
	}
	records := append([]Record{
		{example, "A", "192.0.2.1", TTL, false}, {example, "A", "192.0.2.11", TTL, false},
		{"*.a." + example, "AAAA", "2001:db8::1", TTL, false},
		{"_b." + example, "TXT", "owner=Ab", TTL, false}, {"_b." + example, "TXT", "owner=Ab-_c", TTL, false},
	}, more...)
	total := len(before)
	for n, r := range slices.Concat(records, records) {
		change, by := s.Add, 1
		if n >= len(records) {
			change, by = s.Remove, -1
		}
		for range 2 {
			if err := change(t.Context(), example, r); err != nil {
				t.Fatalf("change %d, %v: %v", n, r, err)
			}
		}
		all, err := s.List(t.Context(), example)
		if total += by; err != nil || len(all) != total || slices.Contains(all, r) != (by > 0) {
			t.Fatalf("after change %d, %v: %v, %v", n, r, all, err)
		}
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want %q", err, text)
	}
}

func TestWrongURLsAreRefusedWithoutAQuote(t *testing.T) {
	for url := range strings.FieldsSeq(`hunter2 cloudflare:// cloudflare://hunter2@a.test cloudflare://a.test/hunter2
		cloudflare://a.test?token=hunter2 cloudflare://a.test,a.test cloudflare://a.test?propagation=1h cloudflare://%hunter2
		rfc2136://k:hunter2@127.0.0.1/a.test rfc2136://127.0.0.1/a.test rfc2136://k@127.0.0.1 rfc2136://k@[::1]/a?algorithm=md5`) {
		if _, err := Open(url, "c2VjcmV0"); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", url, err)
		}
	}
	a, err := Open("cloudflare://A.test.,b.a.test", "token")
	if err != nil || Of("x.b.a.test", a.Zones) != "b.a.test" || Of("xb.a.test", a.Zones) != "a.test" {
		t.Errorf("got %v, %v", a, err)
	}
}

func TestSecretIsOneWord(t *testing.T) {
	for _, secret := range []string{"", "Bearer token", "token\n"} {
		_, err := Open("cloudflare://a.test", secret)
		wantError(t, err, "as one word")
	}
}
