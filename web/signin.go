package web

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/wasmatrix/wasmatrix/internal/pagecookie"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// sessionCookie holds a browser's token, encrypted. Browsers send it to all ports of this host. The
// ingress removes it, but other servers there get it. So the console also needs a key in its path,
// which the page keeps in the storage of its own origin.
const sessionCookie = pagecookie.OfNode

// visitor is who sends a request.
type visitor struct {
	user  *pb.User // nil without authentication
	token string
	key   string // that the path of the console must have; empty if the token itself was sent
}

type visitorKey struct{}

func visitorOf(r *http.Request) visitor {
	v, _ := r.Context().Value(visitorKey{}).(visitor)
	return v
}

// console returns the address of an app's console without its key, or "" for a viewer.
func (v visitor) console(app string) string {
	if rpc.RoleOf(v.user.GetRole()) < pb.Caller_CALLER_OPERATOR {
		return ""
	}
	return ConsolePath + "-/" + url.PathEscape(app) + "/"
}

// isPublic reports whether a path needs neither TLS nor a token: the health checks.
func isPublic(path string) bool { return path == "/healthz" || path == "/readyz" }

// authenticated passes on only requests from users. It does nothing without authentication.
func (s *Server) authenticated(next http.Handler) http.Handler {
	if s.cfg.Session == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case isPublic(r.URL.Path) || strings.HasPrefix(r.URL.Path, "/page."):
			next.ServeHTTP(w, r)
			return
		case r.URL.Path == metricsPath && (s.isFromHost(r) || isFromVoter(r)):
			next.ServeHTTP(w, r)
			return
		case r.URL.Path == metricsPath && r.TLS == nil:
			refuse(w, http.StatusUnauthorized, errMetricsNeedToken)
			return
		case r.TLS == nil:
			//nolint:gosec // to the host that the client has asked already
			http.Redirect(w, r, "https://"+r.Host+r.URL.RequestURI(), http.StatusPermanentRedirect)
			return
		case r.URL.Path == "/signin":
			s.signIn(w, r)
			return
		}
		session, err := s.admit(r)
		switch {
		case err == nil:
			allowed := r.WithContext(session)
			next.ServeHTTP(w, allowed)
			r.Pattern = allowed.Pattern // for metrics and traces
		case !strings.Contains(r.Header.Get("Accept"), "text/html"):
			refuse(w, httpStatus(err), err)
		case rpc.CodeOf(err) == rpc.PermissionDenied:
			s.signInPage(w, r, signIn{Problem: rpc.FromError(err).Message, OfApps: true})
		default:
			s.signInPage(w, r, signIn{Next: r.URL.RequestURI()})
		}
	})
}

// admit returns a context with the visitor, or an error unless that may see the path.
func (s *Server) admit(r *http.Request) (session context.Context, err error) {
	var v visitor
	if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		v.token = token
	} else if cookie, err := r.Cookie(sessionCookie); err == nil {
		v.token, v.key = s.unseal(cookie.Value), s.keyOf(cookie.Value)
	}
	if session, v.user, err = s.cfg.Session(r.Context(), v.token, r.RemoteAddr); err != nil {
		return nil, err
	}
	if len(v.user.GetApps()) > 0 && !strings.HasPrefix(r.URL.Path, ConsolePath) {
		return nil, rpc.Errorf(rpc.PermissionDenied, "the token %q is only for some apps; this needs one for the whole cluster",
			v.user.GetName())
	}
	if v.key != "" && !HasConsoleKey(r.URL.Path, v.key) {
		return nil, rpc.Errorf(rpc.Unauthenticated, "this address of the console is not that of your session; sign in again")
	}
	return context.WithValue(session, visitorKey{}, v), nil
}

// HasConsoleKey reports whether a path has a key, or needs none.
func HasConsoleKey(path, key string) bool {
	rest, needs := strings.CutPrefix(path, ConsolePath)
	given, _, _ := strings.Cut(rest, "/")
	return !needs || hmac.Equal([]byte(given), []byte(key))
}

// derive returns a secret that all voters agree on.
func (s *Server) derive(purpose string) []byte {
	mac := hmac.New(sha256.New, s.cfg.Console.Secret())
	mac.Write([]byte("wasmatrix page: " + purpose))
	return mac.Sum(nil)
}

func (s *Server) keyOf(cookie string) string {
	return hex.EncodeToString(s.derive("key of " + cookie)[:16])
}

func (s *Server) cookieCipher() cipher.AEAD {
	block, _ := aes.NewCipher(s.derive("cookies")) // the length is right
	sealer, _ := cipher.NewGCMWithRandomNonce(block)
	return sealer
}

// unseal returns the token in a cookie, or "" if the cookie was not sealed here.
func (s *Server) unseal(cookie string) string {
	sealed, _ := hex.DecodeString(cookie) // Open fails then
	if token, err := s.cookieCipher().Open(nil, nil, sealed, nil); err == nil {
		return string(token)
	}
	return ""
}

// signIn stores the token from the form in a cookie, and passes the key of the console to the page.
func (s *Server) signIn(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	fields, err := readSignIn(w, r)
	if err != nil {
		s.signInPage(w, r, signIn{Problem: "the form can't be read: " + err.Error() + "; enter the token again"})
		return
	}
	token, next := strings.TrimSpace(fields.Get("token")), fields.Get("next")
	_, user, err := s.cfg.Session(r.Context(), token, r.RemoteAddr)
	if err != nil {
		s.signInPage(w, r, signIn{Problem: rpc.FromError(err).Message, Next: next})
		return
	}
	sealed := hex.EncodeToString(s.cookieCipher().Seal(nil, nil, []byte(token), nil)) //nolint:gosec // the cipher draws the nonce
	http.SetCookie(w, &http.Cookie{
		Name: sessionCookie, Value: sealed, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode,
	})
	to, key := "/", s.keyOf(sealed)
	if page := consolePage.FindStringSubmatch(next); page != nil {
		to = ConsolePath + key + "/" + page[1]
	} else if len(user.GetApps()) > 0 {
		to = ConsolePath + key + "/"
	}
	w.Header().Set("Location", to+"#key="+key)
	w.WriteHeader(http.StatusSeeOther)
}

// readSignIn reads a short, URL-encoded form. Anybody can send one, so it avoids the parsers that
// net/http would choose by the Content-Type (CVE-2026-97048).
func readSignIn(w http.ResponseWriter, r *http.Request) (url.Values, error) {
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxHeader))
	if err != nil {
		return nil, err
	}
	return url.ParseQuery(string(text))
}

// consolePage matches the address of a page of the console, with what follows its key.
var consolePage = regexp.MustCompile(`^` + ConsolePath + `[\w-]+/([\w-]+/\w+(\?[^#\s]*)?)$`)

func (s *Server) signInPage(w http.ResponseWriter, r *http.Request, form signIn) {
	f := s.frame(question{path: r.URL.Path, view: &view{name: "nothing", title: "Sign in"}})
	f.SignIn = &form
	s.writePage(w, r, http.StatusUnauthorized, f)
}

// signIn is the form that asks for a token.
type signIn struct {
	Problem, Next string
	OfApps        bool // the visitor has a token that is only for some apps
}
