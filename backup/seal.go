package backup

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/wasmatrix/wasmatrix/backup/store"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// partBytes is how much of a stream an object holds, before compression.
	partBytes = 4 << 20
	// pieceBytes is how much of a file a part of a snapshot file holds.
	pieceBytes = 256 << 10
)

var compressor = sync.OnceValues(func() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2), zstd.WithWindowSize(1<<20))
})

// target is where a backup is written.
type target struct {
	store.Store // the backup's own directory

	id        string
	recipient age.Recipient
}

// label returns the line that an object begins with, inside the encryption. An object with another
// name, or of another backup, has another one.
func label(backupID, name string) string { return backupID + "/" + name + "\n" }

// put compresses, encrypts and stores an object, and returns it as it is stored.
func (t target) put(ctx context.Context, name string, content []byte) ([]byte, error) {
	z, err := compressor()
	if err != nil {
		return nil, err
	}
	sealed, err := encrypt(z.EncodeAll(content, []byte(label(t.id, name))), t.recipient)
	if err != nil {
		return nil, fmt.Errorf("encrypt %s: %w", name, err)
	}
	return sealed, t.Put(ctx, name, sealed)
}

func encrypt(plain []byte, to age.Recipient) ([]byte, error) {
	sealed := bytes.NewBuffer(make([]byte, 0, len(plain)+len(plain)>>10+4<<10))
	w, err := age.Encrypt(sealed, to)
	if err == nil {
		_, err = w.Write(plain)
	}
	if err == nil {
		err = w.Close()
	}
	return sealed.Bytes(), err
}

// upload writes a stream. It stores nothing before it has a whole part, or is finished.
type upload struct {
	ctx     context.Context
	to      target
	dir, id string

	buffer, sums   []byte
	parts, records int
	size           int64 // of the stored objects
	err            error // of the storage; all further calls return it
}

func (t target) upload(ctx context.Context, dir, id string) *upload {
	return &upload{ctx: ctx, to: t, dir: dir, id: id}
}

func (u *upload) Write(content []byte) (int, error) {
	for rest := content; len(rest) > 0 && u.err == nil; {
		if len(u.buffer) == partBytes {
			u.flush("")
		}
		n := min(len(rest), partBytes-len(u.buffer))
		u.buffer, rest = append(u.buffer, rest[:n]...), rest[n:]
	}
	if u.err != nil {
		return 0, u.err
	}
	return len(content), nil
}

func (u *upload) flush(trailer string) {
	u.parts++
	sealed, err := u.to.put(u.ctx, path.Join(u.dir, partName(u.id, u.parts, trailer)), u.buffer)
	u.buffer, u.size, u.err = u.buffer[:0], u.size+int64(len(sealed)), err
	u.sums = appendSum(u.sums, sealed)
}

func (u *upload) record(r *pb.BackupRecord) error {
	u.records++
	_, err := protodelim.MarshalTo(u, r)
	return err
}

func (u *upload) empty() bool { return u.parts == 0 && len(u.buffer) == 0 }

func (u *upload) finish(trailer string) error {
	if u.err == nil {
		u.flush(trailer)
	}
	return u.err
}
