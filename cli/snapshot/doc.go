// Package snapshot carries out `wasmatrix operator snapshot save`, `inspect` and `restore`, and
// `backup verify`.
//
// All readers get their snapshot from [Open], which also decrypts it, or builds it from a
// continuous backup. Package backup/snapshotfile defines the format of the file, and package
// backup/restore decides what a restore changes.
package snapshot
