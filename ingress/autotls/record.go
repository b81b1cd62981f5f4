package autotls

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// The limits of Let's Encrypt. An order has one challenge, so it can fail only once.
const (
	ordersPerHour = 5 // for one name
	issuedPerWeek = 5 // for one name
	ordersPerSpan = 300
	orderSpan     = 3 * time.Hour
	// namesPerWeek limits the first certificates for the names of one registered domain.
	namesPerWeek = 50
)

// The pauses after the first failure, the second and so on. The last one repeats.
var (
	// failurePauses apply if the authority has said no. The first is short, because the second attempt
	// uses the other port.
	failurePauses = []time.Duration{5 * time.Second, 2 * time.Minute, 10 * time.Minute, time.Hour, 3 * time.Hour, 8 * time.Hour, day}
	// outagePauses apply if there was no answer, which uses up no limit.
	outagePauses = []time.Duration{
		5 * time.Second, 10 * time.Second, 30 * time.Second, time.Minute, 5 * time.Minute, 15 * time.Minute,
	}
)

// The values of [pb.HostCertificate.State].
const (
	statePending = "pending"
	stateFailed  = "failed"
	stateValid   = "valid"
	stateExpired = "expired"
	stateFile    = "file"
)

// record is what the replicated keys hold about a host name. Its times are the authority's. Records
// are copied, so their slices and pointers are replaced and never modified.
type record struct {
	Host        string       `json:"host"`
	Certificate *certificate `json:"certificate,omitempty"`
	Order       *order       `json:"order,omitempty"`
	// The name is below a wildcard route and no longer allowed.
	Denied bool `json:"denied,omitempty"`
	// The type of challenge to try next; empty for the default.
	Method string `json:"method,omitempty"`
	// The next challenge of this single name is in DNS, if the cluster has access. It is no value of
	// Method, because earlier versions would then never try another one.
	ByDNS bool `json:"by_dns,omitempty"`
	// The result of [DNS.Revision] at the last attempt.
	DNS string `json:"dns,omitempty"`

	// When the latest orders began, and when the latest certificates arrived, oldest first.
	Ordered []time.Time `json:"ordered,omitempty"`
	Issued  []time.Time `json:"issued,omitempty"`
	// When its first certificate arrived. The orders after that are renewals.
	First time.Time `json:"first,omitzero"`
	// Failures counts refusals. Outages counts attempts without an answer, which includes the one in
	// progress: its node may die.
	Failures streak `json:"failures,omitzero"`
	Outages  streak `json:"outages,omitzero"`
	// The authority has asked for no attempt before this time.
	HeldUntil time.Time `json:"held_until,omitzero"`
	Problem   problem   `json:"problem,omitzero"`

	revision uint64 // of the key; 0 if it doesn't exist
}

// certificate is an issued certificate.
type certificate struct {
	Pair        []byte    `json:"pair"` // the chain and the private key in PEM
	Fingerprint string    `json:"fingerprint"`
	NotBefore   time.Time `json:"not_before"`
	NotAfter    time.Time `json:"not_after"`
	RenewAt     time.Time `json:"renew_at"`
	// When to ask the authority whether it should be renewed earlier.
	AdviceAt time.Time `json:"advice_at"`
}

// order is an order that the authority has accepted.
type order struct {
	URL string `json:"url"`
	Key []byte `json:"key"` // of the new certificate, in PEM
	// The challenge, once there is one.
	Method string `json:"method,omitempty"`
	Token  string `json:"token,omitempty"`
	Answer string `json:"answer,omitempty"`
}

// streak counts failures in a row.
type streak struct {
	Count int       `json:"count"`
	Last  time.Time `json:"last,omitzero"`
}

// end returns when the pause after the last failure ends. A failure in the future was recorded with
// a wrong clock while the authority couldn't be reached, and is ignored.
func (s streak) end(pauses []time.Duration, now time.Time) time.Time {
	if s.Count <= 0 || s.Last.IsZero() || s.Last.After(now.Add(tolerance)) {
		return time.Time{}
	}
	return s.Last.Add(pauses[min(s.Count, len(pauses))-1])
}

// due returns when the next attempt may begin.
func (r record) due(now time.Time) time.Time {
	times := []time.Time{r.HeldUntil, r.Failures.end(failurePauses, now), r.Outages.end(outagePauses, now)}
	if r.Order == nil {
		times = append(times, nextWithin(r.Ordered, ordersPerHour, time.Hour))
	}
	if c := r.Certificate; c != nil && r.Order == nil {
		times = append(times, c.RenewAt)
		if c.NotAfter.Sub(c.NotBefore) > week { // private authorities issue shorter ones, as often as needed
			times = append(times, nextWithin(r.Issued, issuedPerWeek, week))
		}
	}
	return slices.MaxFunc(times, time.Time.Compare)
}

// nextWithin returns when something may happen again, if it may happen at most n times in a span.
func nextWithin(times []time.Time, n int, span time.Duration) time.Time {
	if len(times) < n {
		return time.Time{}
	}
	return times[len(times)-n].Add(span)
}

// noted returns the times of the last span, followed by now.
func noted(times []time.Time, now time.Time, span time.Duration) []time.Time {
	return append(slices.DeleteFunc(slices.Clone(times), func(t time.Time) bool { return now.Sub(t) > span }), now)
}

// obsolete reports whether nothing would be lost with the record of a name that is no longer used.
func (r record) obsolete(now time.Time) bool {
	recent := func(t time.Time) bool { return now.Sub(t) < day }
	return (r.Certificate == nil || !recent(r.Certificate.NotAfter)) && !recent(r.HeldUntil) && !recent(r.Failures.Last) &&
		!slices.ContainsFunc(r.Ordered, recent)
}

// status returns what users see of a record.
func (r record) status(now time.Time) *pb.HostCertificate {
	s := &pb.HostCertificate{Host: r.Host, State: statePending, Error: r.Problem.Text, Reason: r.Problem.Reason}
	if s.GetError() != "" {
		s.State, s.RetryAt = stateFailed, stamp(r.due(now))
	}
	if c := r.Certificate; c != nil {
		s.State, s.Fingerprint, s.ExpiresAt, s.RenewAt = stateValid, c.Fingerprint, stamp(c.NotAfter), stamp(c.RenewAt)
		if now.After(c.NotAfter) {
			s.State = stateExpired
		}
	}
	return s
}

// method returns the type of challenge to try.
func (r record) method(plainHTTP bool) string {
	if !plainHTTP {
		return cmp.Or(r.Method, byTLS)
	}
	return cmp.Or(r.Method, byHTTP)
}

func stamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
