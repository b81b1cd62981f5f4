package websocket

import (
	"bytes"
	"crypto/sha1"
	"encoding/base64"
	"net/http"

	"golang.org/x/net/http/httpguts"
)

// The headers of a handshake, as package net/http spells them.
const (
	KeyHeader        = "Sec-Websocket-Key"
	VersionHeader    = "Sec-Websocket-Version"
	ExtensionsHeader = "Sec-Websocket-Extensions"
)

// Version is the only version of the protocol.
const Version = "13"

// Asked reports whether a request asks to turn its connection into a WebSocket.
func Asked(r *http.Request) bool {
	return httpguts.HeaderValuesContainsToken(r.Header["Upgrade"], "websocket") &&
		httpguts.HeaderValuesContainsToken(r.Header["Connection"], "upgrade") &&
		r.Method == http.MethodGet && r.ProtoMajor == 1 && r.ProtoMinor >= 1 && r.ContentLength == 0
}

// Valid reports whether the header of a request has a valid key, and the known version.
func Valid(request http.Header) bool {
	key, err := base64.StdEncoding.DecodeString(request.Get(KeyHeader))
	return err == nil && len(key) == 16 && httpguts.HeaderValuesContainsToken(request[VersionHeader], Version)
}

// Acceptance completes the header of a response that accepts a request, and returns the response.
func Acceptance(request, response http.Header) []byte {
	const salt = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11" // RFC 6455, section 1.3
	proof := sha1.Sum([]byte(request.Get(KeyHeader) + salt))
	response.Set("Sec-Websocket-Accept", base64.StdEncoding.EncodeToString(proof[:]))
	return Switch("websocket", response)
}

// Switch is like [Acceptance], for any protocol.
func Switch(protocol string, response http.Header) []byte {
	response.Set("Upgrade", protocol)
	response.Set("Connection", "Upgrade")
	response.Del("Content-Length")
	b := bytes.NewBufferString("HTTP/1.1 101 Switching Protocols\r\n")
	_ = response.Write(b) // a buffer takes everything
	return append(b.Bytes(), "\r\n"...)
}
