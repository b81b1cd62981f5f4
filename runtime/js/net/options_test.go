package jsnet_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// Requests succeeded although their options or their pins ruled the server out.
func TestOptionsOfRequestsTakeEffect(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/secret" {
			t.Error("a request was sent although its pin has failed")
		}
		fmt.Fprint(w, r.Host)
	})
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "db.test"}, NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	web, secure := httptest.NewServer(handler), httptest.NewUnstartedServer(handler)
	defer web.Close()
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.TLS = &tls.Config{
		MaxVersion: tls.VersionTLS12, CurvePreferences: []tls.CurveID{tls.X25519},
		Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}},
	}
	secure.StartTLS()
	defer secure.Close()
	newer := httptest.NewUnstartedServer(handler)
	newer.TLS = &tls.Config{Certificates: secure.TLS.Certificates}
	newer.StartTLS()
	defer newer.Close()
	env := map[string]string{
		"WEB": web.Listener.Addr().String(), "SECURE": secure.Listener.Addr().String(), "NEWER": newer.Listener.Addr().String(),
		"ROOTS": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})),
	}
	env["NAMED"] = strings.Replace(env["WEB"], "127.0.0.1", "localhost", 1)
	p := jstest.OpenProviders(t, false)
	p.Grants = []string{
		"tcp=tcp:connect:" + env["SECURE"] + ",tcp:connect:" + env["NEWER"],
		"http=http:request,http:domain:" + env["WEB"] + ",http:domain:" + env["NAMED"],
	}
	jstest.Suite(t, "testdata/options.js", jstest.App{
		Spec: runtime.Spec{Env: env, Scratch: 1 << 20}, Session: p.Session,
		Settings: script.Settings{Node: true, Modules: []string{"node:https"}},
	})
}
