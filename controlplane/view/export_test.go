package view

import (
	"context"
	"time"
)

// These let the tests of package view_test reach the file and the age of orphans.

const OutdatedAfter = outdatedAfter

func (k *Copies) LowerAge(age time.Duration) { k.orphansAge.lower(age) }

func (k *Copies) WriteSilentCopies() error {
	copies, _ := k.silentCopies()
	return k.writeCopies(copies)
}

func (k *Copies) LeadersOrphans(ctx context.Context) (OrphanList, error) {
	return k.leadersOrphans(ctx)
}
