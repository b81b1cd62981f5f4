// Package appdata restores, copies and deletes all data of an app together.
//
// That is the replicated databases and buckets with the name APP or APP.NAME, which include its
// volumes, and the databases that it has created and that no other app may use. The cluster does
// the work on each; this package keeps the order, and says beforehand what will happen.
package appdata
