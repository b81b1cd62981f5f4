package storenames

import (
	"cmp"
	"maps"
	"strings"
	"time"

	"github.com/wasmatrix/wasmatrix/controlplane/release"
	"github.com/wasmatrix/wasmatrix/fact"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// Provider is not a valid id of a provider, so no guest can reach the records.
	Provider = "wasmatrix:apps"
	// Bucket has the records as keys, by app. Snapshots and backups include them.
	Bucket = "stores"
	// MaxBytes is the greatest size of a record, which may combine those of two releases.
	MaxBytes = 256 << 10
	// Project is the key of a record that says which project the data belongs to. No binding has a
	// space in its name.
	Project = "deployed from"
)

// Of returns the stores of the current release, or else of the newest one that has any.
func Of(h release.History) map[string]string { return provenanceOf(h).GetStores() }

// WithProject returns a record that also names the project of an app's releases.
func WithProject(record map[string]string, h release.History) map[string]string {
	whole := map[string]string{}
	maps.Copy(whole, record)
	if project := provenanceOf(h).GetProject(); project != "" {
		whole[Project] = project
	}
	return whole
}

func provenanceOf(h release.History) *pb.Provenance {
	chosen := h.Current()
	for _, r := range h {
		if r.GetProvenance() != nil {
			chosen = cmp.Or(chosen, r)
		}
	}
	return chosen.GetProvenance()
}

// At returns the record for the data of an earlier time. That release may have had other classes.
// If it is no longer kept, the current record still has the ids of its bindings.
func At(h release.History, at time.Time) map[string]string {
	record := map[string]string{}
	maps.Copy(record, Of(h))
	if then, err := h.CodeAt(at); err == nil {
		maps.Copy(record, then.GetProvenance().GetStores())
	}
	return record
}

// Renamed returns the record for a clone.
func Renamed(record map[string]string, from, to string) map[string]string {
	renamed := maps.Clone(record)
	for key, name := range record {
		if !isAboutClasses(key) && fact.NamedAfter(from, name) {
			renamed[key] = to + name[len(from):]
		}
	}
	return renamed
}

// Inherited returns what a Worker without a release takes from a kept record. It may be another
// project with the same name, so it gets the classes only if it has objects and one was renamed.
func Inherited(record map[string]string, hasObjects bool) map[string]string {
	stores := maps.Clone(record)
	delete(stores, Project)
	for key, classes := range stores {
		if hasObjects && isAboutClasses(key) && strings.Contains(classes, "@") {
			return stores
		}
	}
	maps.DeleteFunc(stores, func(key, _ string) bool { return isAboutClasses(key) })
	return stores
}

// isAboutClasses reports whether a key of a record has classes of objects or their migration. The
// other keys have the name of a database or a bucket.
func isAboutClasses(key string) bool { return strings.HasPrefix(key, "object ") }
