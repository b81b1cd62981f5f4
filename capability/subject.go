package capability

import (
	"cmp"
	"fmt"
	"strings"
)

const maxSubject = 255 // bytes

// ValidateSubject checks a subject to publish to: tokens separated by dots, without wildcards.
func ValidateSubject(subject string) error {
	if strings.ContainsAny(subject, "*>") {
		for token := range strings.SplitSeq(subject, ".") {
			if token == "*" || token == ">" {
				return fmt.Errorf("subject %q has a wildcard; only subscriptions may have one", clip(subject))
			}
		}
	}
	return ValidatePattern(subject)
}

// ValidatePattern checks a subject to subscribe to. Its tokens may be *, which matches any one
// token. The last may be >, which matches one or more.
func ValidatePattern(subject string) error {
	if subject == "" || len(subject) > maxSubject {
		return fmt.Errorf("the subject has %d bytes; want 1 to %d", len(subject), maxSubject)
	}
	tokens := strings.Split(subject, ".")
	for n, token := range tokens {
		if token == "" {
			return fmt.Errorf("subject %q has an empty token", clip(subject))
		}
		if token == ">" && n != len(tokens)-1 {
			return fmt.Errorf("subject %q: > must be the last token", clip(subject))
		}
		for _, r := range token {
			if r <= ' ' || r == 0x7f || r == '\uFFFD' {
				return fmt.Errorf("subject %q contains a space, a control character or invalid UTF-8", clip(subject))
			}
		}
	}
	return nil
}

// ClusterSubject is the first token of the subjects that only nodes publish to, such as those of
// events.
const ClusterSubject = "wasmatrix"

// ofCluster reports whether only nodes may publish to a subject.
func ofCluster(subject string) bool {
	first, _, _ := strings.Cut(subject, ".")
	return first == ClusterSubject
}

// Reserved reports whether a subject is reserved by NATS (its system subjects, streams, buckets and
// reply inboxes) or by the cluster. Patterns that begin with a wildcard don't match reserved
// subjects. Otherwise a guest that may publish everywhere could change the streams of an existing
// NATS cluster, and one that may subscribe everywhere could read replies to others.
func Reserved(subject string) bool {
	first, _, _ := strings.Cut(subject, ".")
	return strings.HasPrefix(first, "$") || first == "_INBOX" || ofCluster(subject)
}

// BeginsWild reports whether a pattern begins with a wildcard.
func BeginsWild(pattern string) bool {
	first, _, _ := strings.Cut(pattern, ".")
	return first == "*" || first == ">"
}

// covers reports whether the outer pattern matches every subject that the inner pattern matches.
func covers(outer, inner string) bool {
	for {
		o, oRest, oMore := strings.Cut(outer, ".")
		i, iRest, iMore := strings.Cut(inner, ".")
		switch {
		case o == ">":
			return true
		case i == ">":
			return false
		case o != "*" && o != i:
			return false
		case !oMore || !iMore:
			return oMore == iMore
		}
		outer, inner = oRest, iRest
	}
}

// SubjectsOverlap reports whether two patterns of permissions allow a common subject.
func SubjectsOverlap(a, b string) bool {
	if Reserved(a) != Reserved(b) {
		return false
	}
	left, right := strings.Split(a, "."), strings.Split(b, ".")
	for n := range min(len(left), len(right)) {
		if left[n] == ">" || right[n] == ">" {
			return true
		} else if left[n] != right[n] && left[n] != "*" && right[n] != "*" {
			return false
		}
	}
	return len(left) == len(right)
}

// PrivatePrefix comes before a private subject, with the name of its app and a dot. The result is
// reserved, so no wildcard of another app matches it.
const PrivatePrefix = "$APP."

// SubjectPrefix returns what the provider puts before a subject of the caller, or "".
func (c *Caller) SubjectPrefix(subject string) string {
	if !c.PrivateSubjects || Reserved(subject) {
		return ""
	}
	return PrivatePrefix + cmp.Or(c.App, c.Name) + "."
}
