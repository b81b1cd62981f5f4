//go:build all

//test:warmup

package runtime

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/guest"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// withQueues adds real queues to the engines of tests.
type withQueues struct {
	*engines

	queues capability.Queues
}

func (w withQueues) Find(c capability.Call) (any, error) {
	if c.Grant.GetProviderType() == capability.TypeQueue {
		return w.queues, nil
	}
	return w.engines.Find(c)
}

func TestWorkersOfAllSDKsAgree(t *testing.T) {
	const (
		want = "id 2 cat.jpg\n36\nthe grant of capability \"queue\" lacks permission queue:send:other/mail\n"
		jobs = "SELECT group_concat(concat_ws(' ', queue, data, key, due - sent), ', ') FROM wasmatrix_jobs"
	)
	e, databases := newEngine(t), sqltest.Open(t)
	services := withQueues{withSQL(databases), sqltest.Queues(t, databases)}
	for app, path := range map[string]string{
		"go":        guest.Go(t, "testdata/queue/go"),
		"rust":      guest.Rust(t, "testdata/queue/rust/main.rs"),
		"component": guest.ComponentC(t, "testdata/queue/component.c"),
	} {
		caller := capability.Caller{Name: app + ".worker", App: app}
		s := capability.NewSession(caller, parseGrants(t, mayWrite, "queue=queue:send"), services, services)
		env := map[string]string{"WASMATRIX_JOB_ID": "id", "WASMATRIX_JOB_ATTEMPT": "2"}
		exit, out := run(t, e, compile(t, e, path), Spec{Session: s, Env: env, Stdin: strings.NewReader("cat.jpg")})
		if exit != (Exit{HasCode: true, Code: 1}) || out != want {
			t.Errorf("%s: %+v\n%s\nwant\n%s", app, exit, out, want)
		}
		r, err := s.Run(t.Context(), capability.Connection{Number: 99, CapabilityID: "sql"}, capability.Statement{Text: jobs})
		if v, _, _ := r.Rows.Next(); err != nil || string(v.Bytes) != "mail COMMIT 0, mail later k 60000" {
			t.Errorf("%s has sent %q: %v", app, v.Bytes, err)
		}
		s.Close()
	}
}

func TestGoGuestsGetTheirMessage(t *testing.T) {
	e := newEngine(t)
	m := compile(t, e, guest.Go(t, "testdata/queue/go"))
	for subject, want := range map[string]string{"orders.new": "orders.new has brought a cat\n", "": "run it with --on-message"} {
		env := map[string]string{"WASMATRIX_SUBJECT": subject}
		exit, out := run(t, e, m, Spec{Env: env, Stdin: strings.NewReader("a cat")})
		if exit != (Exit{HasCode: true, Code: 1}) || !strings.Contains(out, want) {
			t.Errorf("subject %q: %+v, %s", subject, exit, out)
		}
	}
}
