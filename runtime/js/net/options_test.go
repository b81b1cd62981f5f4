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
		Settings: script.Settings{Node: true, Project: true, Modules: []string{"node:https"}},
	})
}

// Scripts of version 0.4 failed because of options that it had ignored.
func TestScriptsWarnOnceOfOptionsThatTheirGrantsRuleOut(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Host) }))
	defer web.Close()
	address := web.Listener.Addr().String()
	named := strings.Replace(address, "127.0.0.1", "localhost", 1)
	p := jstest.OpenProviders(t, false)
	// The wildcard matches the server, but doesn't reach its address.
	p.Grants = []string{
		"tcp=tcp:connect:*:*", "http=http:request,http:domain:a.test,http:domain:" + address + ",http:domain:" + named,
	}
	var output strings.Builder
	guests := jstest.Start(t, jstest.App{
		Source: `export { default } from './testdata/ignored.js'`, Session: p.Session,
		Spec:     runtime.Spec{Env: map[string]string{"WEB": address, "NAMED": named}, Stderr: &output},
		Settings: script.Settings{Node: true, Modules: []string{"node:https"}},
	})
	for range 2 {
		if exit := guests.Run(t.Context(), func(*runtime.Spec) {}); exit != (runtime.Exit{HasCode: true}) {
			t.Fatalf("%s%+v", &output, exit)
		}
	}
	for _, want := range []string{
		"Host is ignored: it needs the grant http:domain:b.test", "ciphers is ignored: it needs the grant tcp:connect:" + address,
		"secureProtocol is", "minVersion is", "maxVersion is", "servername is", "localAddress is", "sigalgs is",
	} {
		if strings.Count(output.String(), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, &output)
		}
	}
}
