package ingress

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

// Browsers send the cookies of a host to all its ports.
func TestAppsDoNotGetTheCookiesOfTheStatusPage(t *testing.T) {
	for _, c := range [][2][]string{
		{{"__Host-wasmatrix=s"}, nil},
		{{`a="x y"; __Host-wasmatrix=s; b=wasmatrix-ui=1;wasmatrix-ui=s`}, {`a="x y"; b=wasmatrix-ui=1`}},
		{{"wasmatrix-ui=s; a=1", "wasmatrix-ui=t", "wasmatrix-preview=p"}, {"a=1", "wasmatrix-preview=p"}},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://guest.test/", nil)
		r.Header["Cookie"] = c[0]
		new(Server).identify(r)
		if got := r.Header["Cookie"]; !slices.Equal(got, c[1]) {
			t.Errorf("%q: got %q, want %q", c[0], got, c[1])
		}
	}
}

func TestAppsCannotSetTheCookiesOfTheStatusPage(t *testing.T) {
	own := []string{"a=__Host-wasmatrix=1", "wasmatrix-ui2=1"}
	recorded := httptest.NewRecorder()
	w := new(Server).newResponse(recorded, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
	w.Header()["Set-Cookie"] = append([]string{"__Host-wasmatrix =x; Secure", "wasmatrix-ui=; Max-Age=0", "=wasmatrix-ui=x"}, own...)
	w.WriteHeader(http.StatusOK)
	if got := recorded.Result().Header["Set-Cookie"]; !slices.Equal(got, own) {
		t.Errorf("got %q, want %q", got, own)
	}
}
