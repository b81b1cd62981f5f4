// Package secrethistory decides which earlier values a secret keeps, and when one may return.
//
// The earlier values are part of the secret's record. So one command changes both, and snapshots,
// backups and a removal treat them as they treat the secret. The list has no gaps: values leave it
// only at its old end. A rollback can therefore see every change that it would take back, and stops
// at one that somebody has made by hand, perhaps because a key has leaked.
//
// The functions are pure. Package controlplane stores their results.
package secrethistory
