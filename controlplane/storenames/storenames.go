package storenames

const (
	// The records are keys in this bucket, by app. No guest can reach it, because that is not a valid
	// id of a provider. Snapshots and backups have it.
	Provider, Bucket = "wasmatrix:apps", "stores"
	// MaxBytes is the greatest size of a record.
	MaxBytes = 128 << 10
)
