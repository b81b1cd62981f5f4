// Package bindings gives scripts the bindings of Cloudflare Workers: D1 over SQL, KV over keys, R2
// over blobs, Queues over jobs, and a cache in the node's memory.
//
// The TypeScript has the classes, and converts their arguments. The functions here call the
// session, which checks the grants, so they needn't trust the names that they get. Errors have the
// texts of Workers where apps may match them.
//
// What KV, R2 and Queues store outlasts the node's version. docs/reference/javascript-bindings.md
// describes these formats, which can only grow.
//
//test:later
package bindings
