// Package kvtest is a conformance test suite for implementations of [capability.KV].
package kvtest
