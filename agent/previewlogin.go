package agent

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net/http"
	"slices"

	"github.com/wasmatrix/wasmatrix/fact"
)

// An app doesn't expect the password of its preview. Its pages may use the header Authorization for
// their own tokens, so browsers also get a cookie. Its components call each other without either.

const previewCookie = "wasmatrix-preview"

// previewResponse is implemented by the responses of the ingress.
type previewResponse interface {
	// FromPreview names the app that answers, and a cookie to set beside its own, or "".
	FromPreview(app, cookie string)
}

// isOwnPreview reports whether the instance belongs to a preview, and a caller to the same one.
func (i *instance) isOwnPreview(caller string) bool {
	spec := i.rec.Load().GetSpec()
	return spec.GetPreviewOf() != "" && fact.AppOf(caller) == fact.AppOf(spec.GetName())
}

// admitsToPreview reports whether the instance belongs to a preview, and may get a request.
func (i *instance) admitsToPreview(w http.ResponseWriter, r *http.Request) bool {
	spec := i.rec.Load().GetSpec()
	if spec.GetPreviewOf() == "" {
		return false
	}
	app, set := fact.AppOf(spec.GetName()), ""
	if i.needsLogin() && !i.isOwnPreview(r.Header.Get(fact.CallerHeader)) {
		env := i.secrets.now.Load() // guests see the cookie; without the salt, they could guess the logins
		value := fmt.Sprintf("%x", sha256.Sum256([]byte(app+"\n"+env.logins+env.salt)))
		known := env.logins != "" && slices.ContainsFunc(r.CookiesNamed(previewCookie), func(c *http.Cookie) bool {
			return subtle.ConstantTimeCompare([]byte(c.Value), []byte(value)) == 1
		})
		if i.hasLogin(r) {
			r.Header.Del("Authorization")
		} else if !known {
			return false
		}
		if !known {
			//nolint:gosec // previews on a laptop have no HTTPS
			cookie := &http.Cookie{
				Name: previewCookie, Value: value, Path: "/", HttpOnly: true, SameSite: http.SameSiteLaxMode, Secure: r.URL.Scheme == "https",
			}
			r.AddCookie(cookie) // another instance may get the request next
			set = cookie.String()
		}
	}
	if to, ok := w.(previewResponse); ok {
		to.FromPreview(app, set)
	}
	return true
}
