//go:build all

package agent

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/retry"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// watchedCopy is a copy that counts as hanging after three seconds.
func watchedCopy(s *pb.InstanceSpec) {
	s.SharesDisk, s.RunTimeout = true, durationpb.New(3*time.Second)
}

// The other copy keeps changing the volume, which is no progress of the one that hangs.
func TestCopyThatHangsRestartsAlone(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	hanging, other := node.start(t, watchedCopy), node.start(t, watchedCopy)
	other.answers("!setInterval(() => fs.writeFileSync('time', Date()), 100)", "false")
	hanging.answers("!setTimeout(() => { for (;;); }, 50)", "false")
	var why string
	hanging.until("the end of the run", func() bool {
		why = hanging.find(hanging.id).rec.Load().GetLastError()
		return why != ""
	})
	if !strings.Contains(why, "a loop without calls") {
		t.Errorf("the run has ended with %q", why)
	}
	hanging.answers("globalThis.kept", "undefined")
	other.answers("globalThis.kept", "kept")
}

func TestCopyThatWaitsForTheSharedVolumeDoesNotHang(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	waiting := node.start(t, watchedCopy)
	node.start(t, watchedCopy)
	mend := node.stores.hang()
	_, _ = waiting.ask(http.MethodGet, "fs.writeFileSync('note', 'text', { flush: true })") // it times out
	excused := waiting.logsWithinAMinute("one long task")
	mend()
	if !excused {
		t.Fatalf("the log has %q", waiting.lines())
	}
	waiting.answers("globalThis.kept", "kept")
}

// slowVacuum is a database and its connection. The result of VACUUM INTO waits for a channel.
type slowVacuum struct {
	capability.SQL
	capability.SQLConn

	fetch <-chan struct{}
}

func (s slowVacuum) Connect(database string, own bool) capability.SQLConn {
	s.SQLConn = s.SQL.Connect(database, own)
	return s
}

func (s slowVacuum) Run(ctx context.Context, st capability.Statement) (capability.Result, error) {
	if strings.Contains(st.Text, "wasmatrix_vacuumed") {
		<-s.fetch
	}
	return s.SQLConn.Run(ctx, st)
}

func TestCopyUsesItsFilesWhileAnotherVacuumsIntoOne(t *testing.T) {
	t.Parallel()
	node, fetch := nodeForProcesses(t), make(chan struct{})
	node.stores.SQL = slowVacuum{node.stores.SQL, nil, fetch}
	withRows := func(s *pb.InstanceSpec) { s.SharesDisk, s.Grants = true, grantOfRows() }
	vacuuming, other := node.start(t, withRows), node.start(t, withRows)
	vacuuming.answers(`var db = new (process.getBuiltinModule('node:sqlite').DatabaseSync)('app.db'); db.exec('CREATE TABLE t (n)');
		var vacuum = db.prepare("VACUUM INTO 'copy.db'")`, "undefined")
	other.answers("!setInterval(() => fs.existsSync('copy.db') && console.log('seen'), 10)", "false")
	ended := make(chan error)
	go func() {
		_, err := vacuuming.ask(http.MethodPost, "vacuum.run()")
		ended <- err
	}()
	seen := other.logsWithinAMinute("seen")
	close(fetch)
	if err := <-ended; err != nil || !seen {
		t.Errorf("the statement has ended with %v; has the other copy seen its file before? %t", err, seen)
	}
}

func (p leased) logsWithinAMinute(text string) bool {
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	for !strings.Contains(fmt.Sprint(p.lines()), text) {
		if !retry.Pause(ctx, 5*time.Millisecond) {
			return false
		}
	}
	return true
}

func grantOfRows() []*pb.Grant {
	return []*pb.Grant{{
		CapabilityId: "sql", ProviderType: capability.TypeSQL, Permissions: []string{capability.SQLRead, capability.SQLWrite},
	}}
}

// newMount returns a mount of a process with rows, which has no guest. Its volume may be "".
func (p leased) newMount(volume string) *mount {
	i := &instance{id: newID(), ctx: p.t.Context(), out: newOutput(&outputLimits{bytes: 1 << 10})}
	i.rec.Store(&pb.Instance{Spec: &pb.InstanceSpec{
		Name: "actor", Process: true, Volume: volume, VolumeBytes: 1 << 20, Grants: grantOfRows(),
	}})
	m := &mount{guests: p.guests, of: i, life: p.t.Context(), lost: func(error) {}, kill: func(error) {}}
	m.Path, m.Explain = volume, p.t.Logf
	return m
}

func (p leased) opens(m *mount) {
	p.must(m.open(p.t.Context()))
	p.t.Cleanup(m.close)
}

func TestMountWaitsOrFailsIfItCannotShareTheOpenDisk(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		volume, whyAlone string // of the first mount
		shares           bool   // the second one
		want             string
		hopeless         bool
	}{
		{want: "an earlier version, which has no volume, still runs"},
		{volume: "/data", whyAlone: "it is old", want: "another program has it open, and it is old"},
		{volume: "/data", whyAlone: "it is old", shares: true, want: "it is old", hopeless: true},
	} {
		node := nodeForProcesses(t)
		first, second := node.newMount(c.volume), node.newMount("/data")
		first.whyAlone, second.of.rec.Load().Spec.SharesDisk = c.whyAlone, c.shares
		node.opens(first)
		if err := second.try(t.Context()); err == nil || err.Error() != c.want || isHopeless(err) != c.hopeless {
			t.Fatalf("%+v: got %v", c, err)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if second.open(ended) == nil {
			t.Errorf("%+v: the second mount is open", c)
		}
	}
}

func TestVolumeNeedsSQLite(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	node.stores.external.Store(true)
	if err := node.newMount("/data").try(t.Context()); err == nil || !strings.Contains(err.Error(), "set `volume: none`") {
		t.Errorf("got %v", err)
	}
}

func TestMountDoesNotJoinADiskThatAnotherWriterHasTaken(t *testing.T) {
	t.Parallel()
	node := nodeForProcesses(t)
	first := node.newMount("/data")
	var lost error
	first.lost = func(err error) { lost = err }
	node.opens(first)
	first.disk.stop() // or it would notice by itself
	first.disk.parts.Wait()
	node.takeVolume()
	if err := node.newMount("/data").try(t.Context()); !errors.Is(err, errReopens) || !yieldsVolume(lost) {
		t.Errorf("the new mount gets %v, and the first one %v", err, lost)
	}
}
