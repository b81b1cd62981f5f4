// Package storenames keeps a record with the data of an app: the project that the data belongs to,
// and the names of a Worker's databases, buckets and classes.
//
// A renamed binding keeps its data, because each release records which id has which name. A clone
// and a removed app have data, but no release. So the record is copied to a replicated key when an
// app is cloned or removed, and the app's next deploy continues from there.
package storenames
