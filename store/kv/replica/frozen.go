package replica

import (
	"slices"

	"github.com/wasmatrix/wasmatrix/cluster/damage"
)

// frozen is the content of a working store at one moment. It delays neither writes nor the closing
// of the store. But until it is released, the file keeps the blocks that writes have replaced.
type frozen struct {
	file   *blockFile
	blocks []*block
	digest uint64
}

func (w *working) freeze() *frozen {
	w.mu.RLock()
	defer w.mu.RUnlock()
	w.file.retain(w.blocks)
	return &frozen{file: w.file, blocks: slices.Clone(w.blocks), digest: w.digest}
}

// read calls each with the content of all blocks, in order. It returns a [*damage.Error] if a block
// fails its checksum, or at the end if the entries don't add up to the digest.
func (f *frozen) read(each func(content []byte) error) (err error) {
	var (
		content []byte
		digest  uint64
	)
	for _, b := range f.blocks {
		if content, err = f.file.read(b, content); err != nil {
			return err
		}
		digest += digestOf(content)
		if err := each(content); err != nil {
			return err
		}
	}
	if digest != f.digest {
		return damage.Errorf(f.file.file.Name(), "its keys have the digest %016x instead of %016x", digest, f.digest)
	}
	return nil
}

// entries returns the number of entries.
func (f *frozen) entries() (n uint64) {
	for _, b := range f.blocks {
		n += uint64(b.entries)
	}
	return n
}

// release frees the blocks. A second call does nothing.
func (f *frozen) release() {
	f.file.release(f.blocks)
	f.blocks = nil
}
