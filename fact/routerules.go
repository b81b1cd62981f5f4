package fact

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// RequestID is the header of requests and responses that finds a request's lines in the log.
const RequestID = "X-Request-Id"

const (
	// MaxHeaderBytes limits the names and values of an instance's headers together.
	MaxHeaderBytes = 16 << 10
	// maxRedirect is the maximum length of the URL of a redirect in bytes.
	maxRedirect = 2048
	// maxRate is the highest number in a rate limit.
	maxRate = 1_000_000
)

// HasRouteRules reports whether a spec needs nodes with [RouteRules].
func HasRouteRules(s *pb.InstanceSpec) bool { return ruleFlag(s) != "" }

// ruleFlag returns the flag of one of a spec's rules, or "".
func ruleFlag(s *pb.InstanceSpec) string {
	switch {
	case s.GetRedirect() != "":
		return "--redirect"
	case len(s.GetHeaders()) > 0:
		return "--header"
	case s.GetBasicAuth() != "":
		return "--basic-auth"
	case s.GetRateLimit() != "":
		return "--rate-limit"
	}
	return ""
}

func validateRouteRules(s *pb.InstanceSpec) error {
	if HasRouteRules(s) && !ServesHTTP(s) {
		return fmt.Errorf("%s needs a route: add one, such as --http /", ruleFlag(s))
	}
	size := 0
	for name, value := range s.GetHeaders() {
		if err := ValidateHeader(name, value); err != nil {
			return fmt.Errorf("--header: %w", err)
		}
		if http.CanonicalHeaderKey(name) == "Content-Encoding" {
			return errors.New("--header: only a guest or _headers can set Content-Encoding, because it depends on the body")
		}
		size += len(name) + len(value)
	}
	if size > MaxHeaderBytes {
		return fmt.Errorf("--header: the headers take %d bytes: at most %d", size, MaxHeaderBytes)
	}
	if s.GetBasicAuth() != "" && !namePattern.MatchString(s.GetBasicAuth()) {
		return errors.New("--basic-auth takes the name of a secret; store USER:PASSWORD with `wasmatrix secret set NAME`")
	}
	if _, err := ParseRate(s.GetRateLimit()); s.GetRateLimit() != "" && err != nil {
		return fmt.Errorf("--rate-limit %q: %w", s.GetRateLimit(), err)
	}
	return validateRedirect(s)
}

// ValidateHeader returns an error for the user unless a rule may set this header of a response.
func ValidateHeader(name, value string) error {
	framing := []string{"Connection", "Content-Length", "Content-Range", "Keep-Alive", "Trailer", "Transfer-Encoding", "Upgrade"}
	switch {
	case !httpguts.ValidHeaderFieldName(name):
		return errors.New("the name of a header has only letters, digits and dashes, such as X-Frame-Options")
	case !httpguts.ValidHeaderFieldValue(value):
		return fmt.Errorf("the value of %s must be one line, without control characters", name)
	case slices.Contains(framing, http.CanonicalHeaderKey(name)):
		return fmt.Errorf("only the node can set %s", name)
	}
	return nil
}

func validateRedirect(s *pb.InstanceSpec) error {
	text := s.GetRedirect()
	if text == "" {
		return nil
	}
	to, err := url.Parse(text)
	absolute := err == nil && (to.Scheme == "http" || to.Scheme == "https") && to.Host != ""
	switch {
	case err != nil || len(text) > maxRedirect || to.User != nil, !absolute && (text[0] != '/' || to.Host != ""):
		return errors.New("--redirect: want a URL such as https://example.com, or a path such as /new, without a password")
	case s.GetStatic() || s.GetModuleHash() != "":
		return errors.New("--redirect answers all requests itself, without a module or static files")
	}
	for _, r := range s.GetHttp() {
		if (!absolute || strings.EqualFold(to.Host, r.GetHost())) && Covers(r.GetPath(), "/"+strings.TrimPrefix(to.Path, "/")) {
			return fmt.Errorf("--redirect %s leads to its own route %s, so clients would go in circles", text, RouteText(r))
		}
	}
	return withoutGuest(s, "redirects")
}

// Rate is a number of requests in a span of time.
type Rate struct {
	Count int
	Per   time.Duration
}

var (
	ratePattern = regexp.MustCompile(`^(\d+)r?(?:/(s|sec|second|m|min|minute|h|hour))?$`)
	rateUnits   = map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour}
)

// ParseRate parses a rate such as 10/s, 100/min or 1000/h. A number alone counts per second.
func ParseRate(text string) (Rate, error) {
	if m := ratePattern.FindStringSubmatch(strings.ToLower(strings.Join(strings.Fields(text), ""))); m != nil {
		if count, err := strconv.Atoi(m[1]); err == nil && count >= 1 && count <= maxRate {
			return Rate{count, rateUnits[(m[2] + "s")[:1]]}, nil
		}
	}
	return Rate{}, fmt.Errorf("want 1 to %d requests per second, minute or hour, such as 10/s, 100/m or 1000/h", maxRate)
}

// String returns a rate as specs have it.
func (r Rate) String() string { return fmt.Sprintf("%d/%s", r.Count, r.Per.String()[1:2]) }

// hashedPassword matches a line that htpasswd has written.
var hashedPassword = regexp.MustCompile(`(?m):(\$(2[aby]|apr1|[156])\$|\{SHA\})`)

// ValidateLogins returns an error for the user unless a secret can be that of --basic-auth.
func ValidateLogins(secret, value string) error {
	if hashedPassword.MatchString(value) {
		return fmt.Errorf("secret %s has the hash of a password, but --basic-auth needs lines with USER:PASSWORD itself", secret)
	}
	return nil
}

// ErrSlowClient ends the body of a request.
var ErrSlowClient = errors.New("the client has paused for a minute, or has sent the body at less than 500 bytes a second")
