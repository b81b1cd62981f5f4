// Package wasmatrixtest lets go test run the code of a guest without a cluster, with real
// databases, keys, queues and messages, and with blobs in memory.
//
//	func TestVisit(t *testing.T) {
//		env := wasmatrixtest.Start(t, wasmatrixtest.Config{Migrations: "migrations"})
//		resp := env.Do(httptest.NewRequest("POST", "/visits", nil))
//		…
//		err := env.DB("sql").QueryRow("SELECT count(*) FROM visits").Scan(&n)
//	}
//
// From [Start] to the end of the test, all calls of the SDK go to the [Env], also those of a
// *sql.DB that was opened earlier. They run through the code of a node, so they have its
// permissions, limits and errors.
//
// The guest's code runs as part of the test, not as WebAssembly. So it has no limits of memory and
// CPU, its package variables last from one request and test to the next, and its other goroutines
// run during a call. Outgoing HTTP requests and TCP connections of the SDK fail.
//
// Unlike the rest of the SDK, the package imports parts of the server. Import it only in tests.
package wasmatrixtest
