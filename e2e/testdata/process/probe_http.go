package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

var (
	plainURL, secureURL = "http://" + os.Getenv("PROBE_HTTP"), "https://" + os.Getenv("PROBE_TLS")
	// Only the grant of http has the name in namedURL. The certificate lacks it, too.
	namedURL = strings.Replace(secureURL, "127.0.0.1", "localhost", 1)
)

// received describes a response, or the lack of one.
func received(resp *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	delete(resp.Header, "Date")
	return say(resp.Status, resp.Header, resp.ContentLength, resp.Uncompressed, len(body), string(body[:min(len(body), 300)]),
		err, resp.Trailer)
}

func clientWith(t *http.Transport) *http.Client { return &http.Client{Transport: t} }

func getWithTLS(url string, cfg *tls.Config) (*http.Response, error) {
	return clientWith(&http.Transport{TLSClientConfig: cfg}).Get(url)
}

func init() {
	for name, url := range map[string]string{"http": plainURL, "https": secureURL} {
		same(name+"-get", func() string { return received(http.Get(url + "/a%2Fb?n>5")) })
		same(name+"-head", func() string { return received(http.Head(url)) })
		same(name+"-gzip", func() string { return received(http.Get(url + "/gzip")) })
		same(name+"-post", func() string { return received(http.Post(url, "a/b", strings.NewReader("body"))) })
		same(name+"-stream", func() string {
			return received(http.Post(url, "a/b", io.MultiReader(strings.NewReader(strings.Repeat("x", 300_000)))))
		})
		same(name+"-header-timeout", func() string {
			return say(os.IsTimeout(errOf(clientWith(&http.Transport{ResponseHeaderTimeout: time.Second / 10}).Get(url + "/never"))))
		})
	}
	for name, response := range map[string]string{
		"nothing": "", "until-close": "HTTP/1.0 200 Fine\r\n\r\nall", "cut": "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf",
		"trailer": "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\nSum: 1\r\n\r\n",
	} {
		same("http-answer-"+name, func() string {
			return received(clientWith(&http.Transport{}).Post(plainURL+"/raw", "", strings.NewReader(response)))
		})
	}
	same("http-no-keep-alive", func() string { return received(clientWith(&http.Transport{DisableKeepAlives: true}).Get(plainURL)) })
	same("http-refused", func() string {
		err := errOf(http.Get("http://" + os.Getenv("PROBE_CLOSED")))
		return say(err, errors.Is(err, syscall.ECONNREFUSED), errors.As(err, new(*net.OpError)),
			errors.Is(errOf(net.Dial("tcp", os.Getenv("PROBE_CLOSED"))), syscall.ECONNREFUSED))
	})
	same("http-trace", traceRequest)
	same("http-dialer-talks-first", func() string {
		return received(clientWith(&http.Transport{DialContext: func(ctx context.Context, network, at string) (net.Conn, error) {
			c := must(new(net.Dialer).DialContext(ctx, network, at))
			io.WriteString(c, "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n")
			return c, errOf(http.ReadResponse(bufio.NewReader(c), nil))
		}}).Get(plainURL))
	})
	same("http-dialer-goes-elsewhere", func() string {
		return received(clientWith(&http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, os.Getenv("PROBE_HTTP"))
		}}).Get("http://service.invalid/"))
	})
	same("http-grpc-over-unix", func() string {
		ln, h2c := must(net.Listen("unix", "@"+newDir())), new(http.Protocols)
		h2c.SetUnencryptedHTTP2(true)
		defer ln.Close()
		go (&http.Server{Protocols: h2c, Handler: http.NotFoundHandler()}).Serve(ln)
		t := &http.Transport{Protocols: h2c, DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", ln.Addr().String())
		}}
		return received(clientWith(t).Post("http://service.invalid/", "application/grpc", nil))
	})
	same("https-state", func() string {
		resp := must(getWithTLS(secureURL, &tls.Config{CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384}}))
		return say(resp.TLS.Version, resp.TLS.CipherSuite, resp.TLS.PeerCertificates[0].NotAfter, len(resp.TLS.VerifiedChains))
	})
	same("https-min-version", func() string {
		return say(strings.Contains(received(getWithTLS(secureURL, &tls.Config{MinVersion: tls.VersionTLS13})), "protocol version"))
	})
	same("https-wrong-name", func() string {
		err := errOf(http.Get(namedURL))
		return say(err, errors.As(err, new(x509.HostnameError)))
	})
	same("https-own-checks", func() string {
		resp, roots := must(getWithTLS(namedURL, &tls.Config{InsecureSkipVerify: true})), x509.NewCertPool()
		unknown := received(getWithTLS(namedURL, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}))
		roots.AddCert(resp.TLS.PeerCertificates[0])
		return say(unknown, received(getWithTLS(namedURL, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"})),
			received(getWithTLS(namedURL, &tls.Config{
				InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error { return errors.New("not pinned") },
			})))
	})
	same("https-over-tcp", func() string { return received(getWithTLS(secureURL, &tls.Config{KeyLogWriter: io.Discard})) })
	differs("https-without-tcp", probe{Why: "it is an error", Here: "TLSClientConfig.KeyLogWriter needs the capability tcp"},
		func() string {
			return received(getWithTLS("https://"+os.Getenv("PROBE_UNGRANTED"), &tls.Config{KeyLogWriter: io.Discard}))
		})
	differs("https-protocol", probe{Why: "only the name differs: the server gets HTTP/2", Here: "HTTP/1.1"},
		func() string { return must(http.Head(secureURL)).Proto })
}

func traceRequest() string {
	var (
		mu     sync.Mutex
		events []string
	)
	note := func(values ...any) {
		mu.Lock()
		defer mu.Unlock()
		events = append(events, say(values...))
	}
	ctx := httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{
		ConnectDone:          func(_, at string, err error) { note("connected", at, err) },
		TLSHandshakeDone:     func(s tls.ConnectionState, err error) { note("TLS", s.Version, err) },
		GotConn:              func(c httptrace.GotConnInfo) { note("got", c.Conn.RemoteAddr(), c.Reused) },
		GotFirstResponseByte: func() { note("first byte") },
	})
	received(clientWith(&http.Transport{}).Do(must(http.NewRequestWithContext(ctx, http.MethodGet, secureURL, nil))))
	return say(events)
}
