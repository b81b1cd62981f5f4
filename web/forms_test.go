package web

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const tokenPart = "--b\r\nContent-Disposition: form-data; name=token\r\n\r\nsecret\r\n"

func multipartRequest(body io.Reader) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/", body)
	r.Header.Set("Content-Type", "multipart/form-data; boundary=b")
	return r
}

func TestSignInReadsOnlyShortURLEncodedForms(t *testing.T) {
	for body, want := range map[string]string{
		"token=a%2Bb&next=": "a+b", tokenPart + "--b--": "", "token=" + strings.Repeat("x", maxHeader): "",
	} {
		fields, err := readSignIn(httptest.NewRecorder(), multipartRequest(strings.NewReader(body)))
		if got := fields.Get("token"); got != want || (err == nil) != (want != "") {
			t.Errorf("%.40q: got %.40q, %v", body, got, err)
		}
	}
}

func TestUploadLimitsAllButItsFile(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	file := "--b\r\nContent-Disposition: form-data; name=file; filename=f\r\n\r\n" + long + "\r\n--b--"
	for _, before := range []string{strings.Repeat(tokenPart, 10_000), "--b\r\nLong: " + long + "\r\n\r\n\r\n"} {
		body := strings.NewReader(before + file)
		_, err := (&visit{r: multipartRequest(body)}).upload()
		if read := int(body.Size()) - body.Len(); err == nil || read > 2*maxHeader {
			t.Errorf("%.20q: got %v after %d bytes", before, err, read)
		}
	}
	part, err := (&visit{r: multipartRequest(strings.NewReader(tokenPart + file))}).upload()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(part); err != nil || string(got) != long {
		t.Errorf("the file has %d bytes, %v", len(got), err)
	}
}
