// Package snapshot carries out `wasmatrix operator snapshot save`, `inspect` and `restore`.
//
// It copies metadata, keys and databases between the cluster and a file. A restore keeps data that
// the cluster has, unless the user agrees to replace it. Package operator/snapshotfile defines the
// format of the file.
package snapshot
