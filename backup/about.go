package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/wasmatrix/wasmatrix/backup/store"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	aboutName = "wasmatrix-backup.json"
	format    = 1
	// idPrefix begins the name of a backup's own directory.
	idPrefix = "backup-"
)

// about describes a backup without encryption. It tells backups at one URL apart.
type about struct {
	Format      int       `json:"format"`
	ID          string    `json:"id"`
	ClusterID   string    `json:"cluster_id"`
	ClusterName string    `json:"cluster_name"`
	StartedAt   time.Time `json:"started_at"`
	// Sample is encrypted like the entries, so it shows whether a key fits.
	Sample []byte `json:"sample"`

	in store.Store
}

// writeAbout creates the directory of a backup in a store.
func writeAbout(ctx context.Context, top store.Store, b *pb.BackupSettings, clusterName string) error {
	recipient, err := ParseRecipient(b.GetRecipient())
	if err != nil {
		return err
	}
	a := about{
		Format: format, ID: b.GetId(), ClusterID: b.GetClusterId(), ClusterName: clusterName, StartedAt: b.GetStartedAt().AsTime(),
	}
	if a.Sample, err = encrypt(nil, recipient); err != nil {
		return err
	}
	raw, err := json.Marshal(a)
	if err != nil {
		return err
	}
	return top.In(a.ID).Put(ctx, aboutName, append(raw, '\n'))
}

// readAbout returns the description of a backup. If that is missing or damaged, it returns a
// [damaged] error, and a description that is enough to read the entries.
func readAbout(ctx context.Context, in store.Store) (about, error) {
	a, guess := about{in: in}, about{Format: format, ID: path.Base(in.URL()), in: in}
	raw, err := in.Get(ctx, aboutName)
	switch {
	case errors.Is(err, store.ErrMissing):
		return guess, damaged{err}
	case err != nil:
		return guess, err
	case json.Unmarshal(raw, &a) != nil || a.Format == 0 || a.ID == "":
		return guess, damaged{errors.New(in.In(aboutName).URL() + " is damaged")}
	}
	return a, nil
}

// opensWith reports whether one of the keys is known to fit.
func (a about) opensWith(keys []age.Identity) bool {
	_, err := age.Decrypt(bytes.NewReader(a.Sample), keys...)
	return err == nil
}

// ownDirs returns the directories of the backups in a store, or the store itself if it is one.
func ownDirs(ctx context.Context, in store.Store) (all []store.Store, _ error) {
	for o, err := range in.List(ctx, "", "") {
		switch {
		case err != nil:
			return nil, err
		case o.Name == aboutName, o.Name == baseDir && strings.HasPrefix(path.Base(in.URL()), idPrefix):
			return []store.Store{in}, nil
		case o.Dir && strings.HasPrefix(o.Name, idPrefix):
			all = append(all, in.In(o.Name))
		}
	}
	return all, nil
}

// choose returns the backup in a store that the keys open. It doesn't guess between several: an
// empty cluster, or a copy for a test, may be writing beside the one that is wanted.
func choose(ctx context.Context, in store.Store, keys []age.Identity) (about, error) {
	dirs, err := ownDirs(ctx, in)
	if err != nil {
		return about{}, err
	}
	var all []about
	for _, dir := range dirs {
		a, err := readAbout(ctx, dir)
		if err != nil && !isDamage(err) {
			return a, err
		}
		if len(dirs) == 1 || a.Sample == nil || a.opensWith(keys) {
			all = append(all, a)
		}
	}
	switch {
	case len(dirs) == 0:
		return about{}, fmt.Errorf("%s has no backup; check the URL, and on which host a directory is", in.URL())
	case len(all) == 0:
		return about{}, fmt.Errorf("the key fits none of the %d backups in %s; %s", len(dirs), in.URL(), useTheKey)
	case len(all) > 1:
		return about{}, several(ctx, in, all)
	case all[0].Format != format:
		return about{}, fmt.Errorf("%s has format %d, which needs a later version of wasmatrix", all[0].in.URL(), all[0].Format)
	}
	return all[0], nil
}

func several(ctx context.Context, in store.Store, all []about) error {
	slices.SortFunc(all, func(a, b about) int { return a.StartedAt.Compare(b.StartedAt) })
	var texts []string
	for _, a := range all {
		var found chain
		c, err := openCatalog(ctx, a.in)
		if err == nil {
			found, err = c.find(ctx, newest)
		}
		state := fmt.Sprint(err)
		if err == nil {
			state = "last changed " + time.Unix(0, found.head().began).UTC().Format(time.RFC3339)
		}
		texts = append(texts, fmt.Sprintf("%s (cluster %q, started %s, %s)", a.in.URL(), a.ClusterName,
			a.StartedAt.UTC().Format(time.RFC3339), state))
	}
	return fmt.Errorf("%s has several backups for this key; give the URL of one: %s", in.URL(), strings.Join(texts, ", "))
}
