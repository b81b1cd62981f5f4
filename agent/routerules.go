package agent

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/objects"
)

// The agent applies the rules of a route that must hold whichever node has received the request.
// Package ingress applies the others.

// IsPublic reports whether an instance has a route at which clients can ask for a path.
func (a *Agent) IsPublic(instanceID, urlPath string) bool {
	i := a.find(instanceID)
	return i != nil && slices.ContainsFunc(i.rec.Load().GetSpec().GetHttp(), func(r *pb.HTTPRoute) bool {
		return !fact.IsInternal(r) && fact.Covers(r.GetPath(), path.Clean("/"+urlPath))
	})
}

// The parts of the response to a request without the right password.
const (
	loginChallenge = `Basic realm="restricted", charset="UTF-8"`
	loginAdvice    = "this site needs a user name and a password"
)

func (i *instance) needsLogin() bool {
	return i.secrets != nil && i.rec.Load().GetSpec().GetBasicAuth() != ""
}

func (i *instance) hasLogin(r *http.Request) bool {
	user, password, given := r.BasicAuth()
	return given && isLogin(i.secrets.now.Load().logins, user, password)
}

// admits reports whether a request has one of the instance's passwords, or needs none. Otherwise it
// answers the request.
func (i *instance) admits(w http.ResponseWriter, r *http.Request) bool {
	if i.admitsToPreview(w, r) || !i.needsLogin() || i.hasLogin(r) {
		return true
	}
	w.Header().Set("WWW-Authenticate", loginChallenge)
	http.Error(w, loginAdvice, http.StatusUnauthorized)
	return false
}

// admitsCall reports the same for the call of an entrypoint. Other methods than fetch have no place
// for a password, and need only the caller's grant.
func (i *instance) admitsCall(c *objects.Call) bool {
	if !i.needsLogin() || i.isOwnPreview(c.Caller) {
		return true
	}
	header, isFetch := c.Fetch()
	return !isFetch || i.hasLogin(&http.Request{Header: header})
}

// isLogin reports whether the value of a secret has a line USER:PASSWORD. A line without a colon is
// a password for any user. Comparing hashes takes the same time for all wrong passwords.
func isLogin(logins, user, password string) bool {
	found, alone, withUser := 0, sha256.Sum256([]byte(password)), sha256.Sum256([]byte(user+":"+password))
	for line := range strings.Lines(logins) {
		line, got := strings.TrimSpace(line), alone
		if strings.Contains(line, ":") {
			got = withUser
		}
		if want := sha256.Sum256([]byte(line)); line != "" {
			found |= subtle.ConstantTimeCompare(want[:], got[:])
		}
	}
	return found == 1
}

// redirect is a site that sends all clients to a URL. It adds the path below the route and the
// query, unless the URL has a query or a fragment of its own.
type redirect string

// Serve implements [site].
func (to redirect) Serve(w http.ResponseWriter, r *http.Request) error {
	target := string(to)
	if !strings.ContainsAny(target, "?#") {
		below := strings.TrimPrefix(path.Clean("/"+r.URL.Path), strings.TrimSuffix(r.Pattern, "/"))
		if strings.HasSuffix(r.URL.Path, "/") && below != "/" {
			below += "/"
		}
		rest := &url.URL{Path: below, RawPath: strings.TrimPrefix(r.URL.EscapedPath(), strings.TrimSuffix(r.Pattern, "/"))}
		if below != "" {
			target = strings.TrimSuffix(target, "/") + rest.EscapedPath()
		}
		if r.URL.RawQuery != "" {
			target += "?" + r.URL.RawQuery
		}
	}
	w.Header().Set("Location", target)
	w.WriteHeader(http.StatusPermanentRedirect)
	return nil
}
