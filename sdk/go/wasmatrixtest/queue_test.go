//go:build !wasip1

package wasmatrixtest

import (
	"errors"
	"strings"
	"testing"
	"time"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	"github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

var mail = wasmatrix.Queue("queue", "mail")

func TestJobsRunUntilTheySucceed(t *testing.T) {
	env := Start(t, Config{Grants: []string{"queue=queue:send"}})
	if jobs := env.Jobs("mail"); len(jobs) > 0 {
		t.Errorf("a new queue has %v", jobs)
	}
	id := must(mail.Send([]byte("now"), wasmatrix.Key("k")))
	must(env.Queue("queue", "mail").Send(nil, wasmatrix.Delay(time.Hour)))
	if again := must(mail.Send(nil, wasmatrix.Key("k"))); again != id || len(env.Jobs("mail")) != 2 {
		t.Errorf("the queue has %v", env.Jobs("mail"))
	}
	errFirst := errors.New("the first attempt fails")
	work := func(job wasmatrix.Job) error {
		if job.ID != id || string(job.Data) != "now" {
			t.Errorf("got %+v", job)
		}
		if job.Attempt == 1 {
			return errFirst
		}
		return nil
	}
	if first, second := env.RunJobs("mail", work), env.RunJobs("mail", work); !errors.Is(first, errFirst) || second != nil {
		t.Errorf("got %v, and then %v", first, second)
	}
	if left := env.Jobs("mail"); len(left) != 1 || left[0].ID == id {
		t.Errorf("the queue has %v", left)
	}
	if _, err := wasmatrix.Queue("queue", "other/mail").Send(nil); !errors.Is(err, wasmatrix.ErrPermissionDenied) {
		t.Errorf("a job for another app: %v", err)
	}
}

func TestJobIsPartOfItsTransaction(t *testing.T) {
	env := Start(t, Config{Grants: []string{"sql=sql:read,sql:write,sql:database:*", "queue=queue:send,queue:send:*"}})
	must(db.Exec("CREATE TABLE orders (id INTEGER PRIMARY KEY)"))
	for _, data := range []string{"rolled back", "committed", "rolled back"} {
		tx := must(db.Begin())
		must(tx.Exec("INSERT OR REPLACE INTO orders VALUES (41), (42)"))
		must(wasmsql.SendJob(t.Context(), tx, mail, []byte(data)))
		wantValue(t, tx, "42 2", "SELECT last_insert_rowid() || ' ' || changes()")
		if _, err := mail.Send(nil); err == nil || !strings.Contains(err.Error(), "send it in that transaction") {
			t.Errorf("a job beside the transaction: %v", err)
		}
		_, err := wasmsql.SendJob(t.Context(), tx, wasmatrix.Queue("queue", "other/mail"), nil)
		if err == nil || !strings.Contains(err.Error(), "the transaction is in another database") {
			t.Errorf("a job for another app: %v", err)
		}
		end := tx.Rollback
		if data == "committed" {
			end = tx.Commit
		}
		if err := end(); err != nil {
			t.Fatal(err)
		}
	}
	if jobs := env.Jobs("mail"); len(jobs) != 1 || string(jobs[0].Data) != "committed" {
		t.Errorf("the queue has %v", jobs)
	}
}
