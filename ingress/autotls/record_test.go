package autotls

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/mholt/acmez/v3/acme"
	"pgregory.net/rapid"
)

// Whatever happens to the attempts, and however often users retry and nodes restart, a name stays
// within the limits of Let's Encrypt.
func TestAttemptsKeepTheLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		a := &attempt{term: &term{Issuer: &Issuer{}}, record: record{Host: site}}
		r := &a.record
		var ordered, issued []time.Time
		for _, outcome := range rapid.SliceOfN(rapid.SampledFrom([]string{"dns", "down", "crash", "revoked"}), 20, 60).Draw(t, "") {
			if rapid.Bool().Draw(t, "retry") {
				r.Failures.Last, r.Outages.Last = time.Time{}, time.Time{}
			}
			if due := r.due(now); due.After(now) {
				now = due
			}
			a.term.clock.then, a.term.clock.heard, a.link = now, time.Now(), &transport{}
			r.Outages, r.Ordered, ordered = streak{r.Outages.Count + 1, now}, noted(r.Ordered, now, orderSpan), append(ordered, now)
			switch outcome {
			case "dns":
				a.fail(unmet(site, byHTTP, acme.Problem{Type: acme.ProblemTypeDNS}))
			case "down":
				a.fail(errors.New("EOF"))
			case "revoked":
				r.Certificate = &certificate{NotBefore: now, NotAfter: now.Add(90 * day), RenewAt: now}
				r.Issued, issued, r.Failures, r.Outages = noted(r.Issued, now, week), append(issued, now), streak{}, streak{}
			}
			stored, err := json.Marshal(r)
			if *r = (record{}); err != nil || json.Unmarshal(stored, r) != nil {
				t.Fatalf("%s: %v", stored, err)
			}
			if n := len(ordered); n > 5 && now.Sub(ordered[n-6]) < time.Hour {
				t.Fatalf("six orders within an hour: %v", ordered)
			}
			if n := len(issued); n > 5 && issued[n-1].Sub(issued[n-6]) < week {
				t.Fatalf("six certificates within a week: %v", issued)
			}
		}
	})
}

func TestPauseThatAWrongClockBeganIsIgnored(t *testing.T) {
	now := time.Now()
	if due := (record{Outages: streak{1, now.Add(day)}}).due(now); due.After(now) {
		t.Errorf("the next attempt is at %s", due)
	}
}

func TestRetryAfterIsReadAndLimited(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for header, want := range map[string]time.Duration{
		"": 0, "soon": 0, "-5": 0, "120": 2 * time.Minute, "4000000000": longestHold,
		"Fri, 01 Jan 2027 03:00:00 GMT": 3 * time.Hour, "Thu, 31 Dec 2026 00:00:00 GMT": time.Second,
	} {
		if got := retryAfter(header, now); got != want {
			t.Errorf("%q is %s, want %s", header, got, want)
		}
	}
}

// Let's Encrypt uses other types than Pebble, which the end-to-end tests cover.
func TestFailedChallengesAreToldApartByTheirType(t *testing.T) {
	for kind, want := range map[string]string{
		acme.ProblemTypeDNS: reasonDNS, acme.ProblemTypeConnection: reasonPort, acme.ProblemTypeUnauthorized: reasonWrongServer,
		acme.ProblemTypeTLS: reasonWrongServer, acme.ProblemTypeCAA: reasonRefused,
	} {
		if p := unmet(site, byHTTP, acme.Problem{Type: kind, Detail: "192.0.2.1"}); p.Reason != want || !p.refusal() ||
			!strings.Contains(p.Text, "192.0.2.1") {
			t.Errorf("%s is %+v, want %s", kind, p, want)
		}
	}
}

// The authority quotes what a stranger's server has answered.
func FuzzQuotesAreShortAndPrintable(f *testing.F) {
	f.Add("\x1b[2J\u202e\n\xff" + strings.Repeat("é", 1000))
	f.Fuzz(func(t *testing.T, text string) {
		got := quote(text)
		if len([]rune(got)) > maxQuote+1 || strings.ContainsFunc(got, func(r rune) bool { return !unicode.IsPrint(r) }) ||
			got != strings.ToValidUTF8(got, "") {
			t.Errorf("%q", got)
		}
	})
}
