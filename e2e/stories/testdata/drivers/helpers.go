package main

import (
	"context"
	"crypto/rand"
	"net/url"
	"testing"
)

// These replace the packages with which the tests of ncruces's driver get a database and a context.
var memdb, testcfg testHelpers

// These replace internal names of the drivers.
const driverName = "sqlite"

var (
	parseTimeFormats = []string{"2006-01-02 15:04:05.999999999-07:00"}
	errutil          = struct{ IsolationErr, TailErr string }{
		"sqlite3: unsupported isolation level", "sqlite3: multiple statements",
	}
)

type testHelpers struct{}

func (testHelpers) Context(t testing.TB) context.Context { return t.Context() }

func (testHelpers) TestDB(t testing.TB, options ...url.Values) string {
	name := "file:/" + rand.Text() + ".db?"
	for _, o := range options {
		name += o.Encode() + "&"
	}
	return name
}
