package volume

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/files"
)

func TestWriterLearnsThatItHasLostTheVolume(t *testing.T) {
	r := newRig(t)
	ctx, run := t.Context(), r.tables()
	r.refuses(NewWriter().Check(ctx, run, 0), ErrTaken) // as after a restore to before the volume
	old, command := r.mount(), NewWriter()
	w := old.volume.cfg.Writer
	r.must(w.Check(ctx, run, 0))
	r.refuses(w.Check(ctx, run, 1), ErrTaken) // as after a restore to an earlier batch
	_, err := command.Reserve(ctx, run)
	r.must(err)
	_, err = NewWriter().Reserve(ctx, run)
	r.refuses(err, ErrReserved)
	r.must(command.Take(ctx, run), write(old.File, "data/a", 0, []byte("lost")))
	r.refuses(w.Check(ctx, run, 0), ErrTaken)
	r.refuses(old.volume.Run(ctx), ErrTaken)
	r.refuses(write(old.File, "data/a", 0, []byte("more")), files.ErrIO)
	r.refuses(old.Mkdir("data/b"), files.ErrIO)
	if old.volume.AwaitStored(ctx, old.volume.Unstored().Any) == nil {
		t.Error("the old writer's file counts as stored")
	}
}
