package statuspage

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/rpc/identity"
)

// An app on another port of 127.0.0.1 gets the cookie, and can make the browser send forms.
func TestCookieAloneDoesNotOpenTheConsole(t *testing.T) {
	handler, first := uiHandler(&http.Transport{}, "127.0.0.1:0", &identity.UserToken{}, "code"), httptest.NewRecorder()
	handler.ServeHTTP(first, httptest.NewRequest(http.MethodGet, "/?code=code", nil))
	_, key, _ := strings.Cut(first.Header().Get("Location"), "#key=")
	for _, c := range []struct {
		path, site string
		signed     bool
	}{
		{"/console/" + key + "/shop/sql", "same-origin", true}, {"/console/" + key + "/shop/sql", "same-site", false},
		{"/console/-/shop/sql", "", false}, {"/%63onsole//shop/sql", "", false},
	} {
		r := httptest.NewRequest(http.MethodPost, c.path, nil)
		r.AddCookie(first.Result().Cookies()[0])
		r.Header.Set("Sec-Fetch-Site", c.site)
		if handler.ServeHTTP(httptest.NewRecorder(), r); (r.Header.Get("Authorization") != "") != c.signed {
			t.Errorf("%+v", c)
		}
	}
}
