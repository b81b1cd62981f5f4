//go:build all

package agent

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/rpc"
)

type answer struct {
	body string
	err  error
}

// askAndReplace stops the process as a deploy does, while it waits for a promise.
func (p leased) askAndReplace(method, executor string, isPoll bool) answer {
	answered := make(chan answer, 1)
	go func() {
		body, err := p.ask(method, "console.log('asked'), new Promise("+executor+")")
		answered <- answer{body, err}
	}()
	p.waitForLine(p.id, "asked")
	i := p.find(p.id)
	if guest := i.requests.Load().process; isPoll {
		p.until("the rest of the process", func() bool {
			rest, rests := guest.Rests()
			return rests && rest.Owed == 1 && time.Until(rest.NextTimer) > exitWithin
		})
	}
	p.must(p.contact.hold(p.t.Context(), i))
	return <-answered
}

// One long poll held all other visitors for ten seconds, and then got status 502.
func TestRequestsOfAStoppingProcess(t *testing.T) {
	t.Parallel()
	const (
		exits    = "process.exit()"
		ignores  = "setTimeout(process.exit, 1000)"
		sleeps   = "(end) => setTimeout(end, 700, 'done')"
		computes = "(end) => process.getBuiltinModule('crypto').pbkdf2('a', 'b', 1e6, 8, 'sha256', () => end('done'))"
		polls    = "(end) => { globalThis.poll = end }"
	)
	node := nodeForProcesses(t)
	for name, c := range map[string]struct {
		onSignal, method, executor string
		body                       string
		code                       rpc.Code
	}{
		"a GET finishes without a handler":   {"", http.MethodGet, sleeps, "done", ""},
		"a POST finishes before the exit":    {exits, http.MethodPost, sleeps, "done", ""},
		"a call finishes before the exit":    {exits, http.MethodGet, computes, "done", ""},
		"the handler ends a poll":            {"poll('bye'); " + ignores, http.MethodPost, polls, "bye", ""},
		"the next process gets a poll":       {"", http.MethodGet, polls, "", rpc.InstanceNotFound},
		"also if the handler waits for it":   {ignores, http.MethodGet, polls, "", rpc.InstanceNotFound},
		"a poll with POST is never repeated": {exits, http.MethodPost, polls, "", rpc.Timeout},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := node.start(t, withoutVolume)
			p.answers("!process.removeAllListeners('SIGTERM')", "false")
			if c.onSignal != "" {
				p.answers("!process.on('SIGTERM', () => { "+c.onSignal+" })", "false")
			}
			got := p.askAndReplace(c.method, c.executor, c.executor == polls)
			if got.body != c.body || (got.err == nil) != (c.code == "") || got.err != nil && rpc.CodeOf(got.err) != c.code {
				t.Errorf("got %q, %v; want %q, %q", got.body, got.err, c.body, c.code)
			}
		})
	}
}

func withoutVolume(s *pb.InstanceSpec) { s.Volume, s.VolumeBytes = "", 0 }

// A migration in one synchronous transaction was killed in each attempt, as a loop without calls.
func TestOnlyALoopWithoutProgressHangs(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	for name, c := range map[string]struct{ step, until, check, kept string }{
		"statements": {"db.exec('SELECT 1')", "last", "/", "kept"},
		"files":      {"fs.existsSync('/')", "last", "", "kept"},
		"nothing":    {"", "Infinity", "", "undefined"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := node.start(t, func(s *pb.InstanceSpec) {
				withoutVolume(s)
				s.HttpCheck, s.RunTimeout = c.check, durationpb.New(time.Second)
			})
			p.answers(fmt.Sprintf(`%s; !setTimeout(() => {
				for (const last = Date.now() + 7000; Date.now() < %s;) { %s }
				console.log('migrated') }, 100)`, opensDatabase, c.until, c.step), "false")
			p.awaitMigration()
			p.answers("globalThis.kept", c.kept)
		})
	}
}

func TestCheckMayWaitForAMigrationInTheBackground(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	for name, c := range map[string]struct{ step, unlock, kept string }{
		"with progress": {"db.exec('SELECT 1')", "setTimeout(() => console.log(lock = 'migrated'), 7500)", "kept"},
		"in a deadlock": {"", "", "undefined"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := node.start(t, func(s *pb.InstanceSpec) {
				withoutVolume(s)
				s.HttpCheck, s.RunTimeout = "/?globalThis.lock", durationpb.New(time.Second)
			})
			p.answers(fmt.Sprintf("%s; setInterval(() => { %s }, 50); %s; !(globalThis.lock = new Promise(() => {}))",
				opensDatabase, c.step, c.unlock), "false")
			p.awaitMigration()
			p.answers("globalThis.kept", c.kept)
		})
	}
}

// The request that tries a new version timed out, and the deploy killed the migration.
func TestNewVersionMayMigrateRightAfterItListens(t *testing.T) {
	t.Parallel()
	source := fmt.Sprintf(`%s; const gate = new Promise((end) => setTimeout(end, %d));
		setInterval(() => db.exec('SELECT 1'), 50);
		process.getBuiltinModule('http').createServer((q, r) => gate.then(() => r.end())).listen(1)`,
		opensDatabase, (tryWithin + time.Second).Milliseconds())
	if _, err := nodeForProcesses(t).launch(t, source, func(s *pb.InstanceSpec) { s.TryFirst = true }); err != nil {
		t.Error(err)
	}
}

func TestNewVersionThatNeverAnswersFails(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	for name, c := range map[string]struct {
		step   string
		within time.Duration
	}{
		"without progress":         {"", time.Hour},
		"beyond its start-timeout": {"db.exec('SELECT 1')", tryWithin},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source := fmt.Sprintf(`%s; setInterval(() => { %s }, 50); process.getBuiltinModule('http').createServer().listen(1)`,
				opensDatabase, c.step)
			_, err := node.launch(t, source, func(s *pb.InstanceSpec) {
				withoutVolume(s)
				s.TryFirst, s.StartTimeout = true, durationpb.New(c.within)
			})
			if err == nil || !strings.Contains(err.Error(), "can't answer GET /") {
				t.Errorf("got %v", err)
			}
		})
	}
}

const opensDatabase = "globalThis.db = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(':memory:')"

// awaitMigration waits until the process has migrated, or was found to hang.
func (p leased) awaitMigration() {
	p.until("the end of the migration", func() bool {
		return strings.Contains(p.find(p.id).rec.Load().GetLastError(), "it hangs") ||
			slices.ContainsFunc(p.lines(), func(line string) bool { return strings.Contains(line, "migrated") })
	})
}
