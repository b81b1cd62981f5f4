// Package vm provides node:vm to processes. Each context is a realm of the engine in the guest's
// memory, so the host holds nothing for it. As in Node.js, a context is no boundary of security.
package vm
