package api

import (
	"time"
)

// VolumeEntry describes a file of a process.
type VolumeEntry struct {
	Path      string    `json:"path"`
	Type      string    `json:"type"` // file, directory, link or database
	SizeBytes int64     `json:"size_bytes"`
	Modified  time.Time `json:"modified_at"`
	Database  string    `json:"database"` // its name, for `wasmatrix sql`
}
