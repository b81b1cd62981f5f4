// Package guard checks the calls that guests on other nodes make to the providers of this one.
//
// Their node has checked the guest's permissions, but a stolen agent certificate must not open
// other guests' keys. So calls from nodes that can't vote are compared with the guest's record,
// which must have the leader's proof.
package guard
