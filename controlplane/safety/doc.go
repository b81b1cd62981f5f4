// Package safety answers three questions about an app: whether it would survive the loss of a host,
// how far back it can be restored, and how old its backup is.
//
// [Assess] is pure. The leader collects the facts, and the command line and the status page only
// show the answers. A good answer needs evidence: what could not be checked is unknown.
//
// The package doesn't check how clients reach the remaining hosts, nor servers outside of the
// cluster, and it reads neither the history nor the backup.
package safety
