package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"slices"
	"strings"

	"github.com/wasmatrix/wasmatrix/backup/store"
)

// A cluster can't decrypt its backup. So each checkpoint has an object in sumDir with a checksum of
// each encrypted part. A checkpoint that doesn't match gets a mark there, for all later writers.
const (
	sumDir      = "sums"
	damagedMark = ".damaged"
	// The checkpoints are read back in the course of a day, or of a week if the base is larger than
	// smallBase. Services charge for downloads.
	smallBase = 256 << 20
)

func appendSum(sums, sealed []byte) []byte {
	return binary.BigEndian.AppendUint32(sums, crc32.ChecksumIEEE(sealed))
}

func sumsName(dir, id string) string { return path.Join(sumDir, dir+"-"+id) }

// listSums lists sumDir, and spoils the checkpoints that are marked as damaged.
func (c *catalog) listSums(ctx context.Context) error {
	for o, err := range c.in.List(ctx, sumDir, "") {
		if err != nil {
			return err
		}
		c.sums = append(c.sums, path.Join(sumDir, o.Name))
	}
	for _, e := range c.bases {
		if slices.Contains(c.sums, sumsName(e.dir, e.id)+damagedMark) {
			c.spoil(e, fmt.Errorf("%s is damaged", e.path()))
		}
	}
	return nil
}

// lacksSums reports whether an entry is a checkpoint that can't be checked, like those of 0.4.
func (c *catalog) lacksSums(e *entry) bool {
	return e.dir != logDir && !slices.Contains(c.sums, sumsName(e.dir, e.id))
}

// sumsExcept returns the objects in sumDir that belong to none of some checkpoints, nor to one from
// a number on, which a listing may only have missed.
func (c *catalog) sumsExcept(kept []*entry, keepFrom uint64) []string {
	return slices.DeleteFunc(slices.Clone(c.sums), func(name string) bool {
		_, id, _ := strings.Cut(name, "-")
		return id >= fmt.Sprintf(numberFormat, max(keepFrom, 1)-1) ||
			slices.ContainsFunc(kept, func(e *entry) bool { return sumsName(e.dir, e.id) == strings.TrimSuffix(name, damagedMark) })
	})
}

// abandoned returns the unfinished streams that were never finished. The others have checksums or a
// child, so their last part may only be missing for now.
func (c *catalog) abandoned() []*stream {
	return slices.DeleteFunc(slices.Clone(c.unfinished), func(s *stream) bool {
		return slices.Contains(c.sums, sumsName(s.dir, s.id)) ||
			s.dir == logDir && slices.ContainsFunc(c.log, func(e *entry) bool { return e.parentID() == s.id })
	})
}

// scrub reads back the parts of a chain's checkpoints that are due in the hours up to one. The
// clock decides which these are, so a new leader continues where the last one has stopped. A
// part that is listed, but missing, counts as damaged only at the last try.
func (w *writer) scrub(ctx context.Context, c *catalog, found chain, hour, hours int64, lastTry bool) error {
	period := int64(day / tidyEvery)
	if found[0].size() > smallBase {
		period *= 7
	}
	for _, e := range found {
		if e.dir == logDir || c.lacksSums(e) {
			continue
		}
		due := func(part int) bool { return ((hour-int64(part))%period+period)%period < hours }
		err := w.readBack(ctx, e, due)
		if isDamage(err) { // the mark lasts, so one bad download must not cause it
			err = w.readBack(ctx, e, due)
		} else if lastTry && errors.Is(err, store.ErrMissing) {
			err = damaged{err}
		}
		if isDamage(err) {
			return cmp.Or(w.to.Put(ctx, sumsName(e.dir, e.id)+damagedMark, []byte(err.Error())), err)
		} else if err != nil {
			return err
		}
		hour -= int64(len(e.parts))
	}
	return nil
}

// readBack compares some parts of a checkpoint with their checksums.
func (w *writer) readBack(ctx context.Context, e *entry, due func(part int) bool) (err error) {
	var sums []byte
	for n, o := range e.parts {
		if !due(n) {
			continue
		}
		if sums == nil {
			if sums, err = w.to.Get(ctx, sumsName(e.dir, e.id)); err != nil {
				return err
			}
		}
		name := path.Join(e.dir, o.Name)
		sealed, err := w.to.Get(ctx, name)
		if err != nil {
			return err
		}
		if len(sums) != crc32.Size*len(e.parts) || !bytes.HasPrefix(sums[crc32.Size*n:], appendSum(nil, sealed)) {
			return damaged{fmt.Errorf("%s doesn't match its checksum", name)}
		}
	}
	return nil
}
