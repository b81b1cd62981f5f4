package queue_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/wasmatrix/wasmatrix/capability"
)

func TestNextJobsAreAddedOnceIfAllFit(t *testing.T) {
	r := newRig(t, time.Hour)
	r.quota = 6 * (10 + 128)
	job := func(next ...capability.Job) capability.Job {
		return capability.Job{ID: uuid.NewString(), Data: make([]byte, 10), Next: next}
	}
	r.send(job())
	three := job(job(), job())
	for _, attempt := range []capability.Job{three, three, {ID: three.ID}} { // a leader of 0.4 sees only the first job
		if id := r.send(attempt); id != three.Next[1].ID {
			t.Errorf("got %s, want the id of the last job", id)
		}
		r.want("4 0 0")
	}
	if tooMany := job(job(), job()); r.send(tooMany) != tooMany.ID {
		t.Error("the first job has not gone alone")
	}
	r.want("5 0 0")
	r.quota += 10 + 128
	r.send(job(job()))
	r.want("7 0 0")
}
