package replica

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cluster/damage"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile/disktest"
	"github.com/wasmatrix/wasmatrix/store/sql/pages"
)

const (
	countGood = "SELECT count(*) FROM a WHERE note LIKE '%-balance-1000-%'"
	accounts  = "500"
)

// bank returns a cluster whose databases bank and other have left the log. stale is an earlier
// content of bank.
func bank(t *testing.T, nodes int) (c *cluster, stale []byte) {
	t.Helper()
	c = founded(t, nodes)
	c.do("bank", `CREATE TABLE a(id INTEGER PRIMARY KEY, note TEXT);
		INSERT INTO a SELECT value, 'account-' || value || '-balance-0000-' || hex(randomblob(40)) FROM generate_series(1, 500)`)
	stale = readFile(t, c.leader().path("bank"))
	c.do("bank", "UPDATE a SET note = replace(note, '-0000-', '-1000-')")
	c.do("other", "CREATE TABLE t(v); INSERT INTO t VALUES (1)")
	c.converged("bank")
	c.converged("other")
	c.forgetLog()
	return c, stale
}

// forgetLog makes all nodes take a snapshot and drop their logs.
func (c *cluster) forgetLog() {
	c.t.Helper()
	for _, n := range c.all() {
		s := n.Current()
		waitFor(c.t, "a snapshot", func() bool {
			settings := s.Raft.ReloadableConfig()
			settings.TrailingLogs = 0
			if s.Raft.ReloadConfig(settings) != nil || s.Raft.Snapshot().Error() != nil {
				return false
			}
			first, err := s.State.snapshots.log.FirstIndex()
			return err == nil && first != 1
		})
	}
}

func (n *node) path(name string) string {
	f := n.Current().State
	return filepath.Join(f.dir, f.withFile(key{"sql", name}).base)
}

func (c *cluster) followers() []*node {
	leader := c.leader()
	return slices.DeleteFunc(c.all(), func(n *node) bool { return n == leader })
}

// restart stops a node, calls meanwhile, and starts the node again.
func (c *cluster) restart(n *node, meanwhile func()) *node {
	c.t.Helper()
	n.stop()
	meanwhile()
	n = c.start(n.id, n.dir)
	waitFor(c.t, "a seat", func() bool { return n.Current() != nil })
	return n
}

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// forge changes one digit of an account in a file.
func forge(t testing.TB, path, account string) {
	t.Helper()
	content := readFile(t, path)
	forged := bytes.ReplaceAll(content, []byte("account-"+account+"-balance-1"), []byte("account-"+account+"-balance-9"))
	if bytes.Equal(forged, content) {
		t.Fatalf("%s has no account %s", path, account)
	}
	overwrite(t, path, forged)
}

// overwrite changes a file without cutting it first.
func overwrite(t testing.TB, path string, content []byte) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	_, err = file.Write(content)
	must(t, errors.Join(err, file.Close()))
}

// forgetCaches closes SQLite's idle connections.
func (n *node) forgetCaches() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, d := range n.databases {
		d.pool.trim(0)
	}
}

// awaitFinding waits until the findings are only the one about bank, in a state.
func awaitFinding(t *testing.T, findings func() []damage.Finding, state damage.State) {
	t.Helper()
	var all []damage.Finding
	defer func() {
		if t.Failed() {
			t.Logf("the findings are %+v", all)
		}
	}()
	waitFor(t, "the state of the damage", func() bool {
		all = findings()
		return len(all) == 1 && all[0].Part == "database bank" && all[0].State == state
	})
}

// awaitContent waits until the file of bank has a content, and nothing is damaged.
func (n *node) awaitContent(t *testing.T, want []byte) {
	t.Helper()
	waitFor(t, "the healing", func() bool { return bytes.Equal(readFile(t, n.path("bank")), want) && len(n.Damage().Open()) == 0 })
}

func (n *node) verified(t *testing.T) []damage.Finding {
	t.Helper()
	found, err := n.Verify(t.Context(), damage.Now)
	must(t, err)
	return found
}

func (n *node) dump(t *testing.T, name string) ([]byte, error) {
	t.Helper()
	r, _, err := n.Dump(t.Context(), "sql", name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func TestEachKindOfDamageIsFoundAndHealed(t *testing.T) {
	t.Parallel()
	c, stale := bank(t, 3)
	good := readFile(t, c.leader().path("bank"))
	const b = pages.BlockSize
	for kind, spoil := range map[string]func(path string){
		"changed": func(path string) { forge(t, path, "250") },
		"cut":     func(path string) { must(t, os.Truncate(path, int64(len(good)/2))) },
		"longer":  func(path string) { overwrite(t, path, slices.Concat(stale, good)) },
		"missing": func(path string) { must(t, os.Remove(path)) },
		"stale":   func(path string) { overwrite(t, path, stale) },
		"swapped": func(path string) { overwrite(t, path, slices.Concat(good[:3*b], good[4*b:5*b], good[3*b:4*b])) },
		"replaced": func(path string) {
			must(t, errors.Join(os.WriteFile(path+".new", stale, 0o600), os.Rename(path+".new", path)))
		},
	} {
		for _, role := range []string{"leader", "follower", "stopped"} {
			n := c.leader()
			if role != "leader" {
				n = c.followers()[0]
			}
			path := n.path("bank")
			if role == "stopped" {
				n = c.restart(n, func() { spoil(path) })
			} else {
				spoil(path)
			}
			if found := n.verified(t); role != "stopped" && len(found) != 1 { // a start may have healed it already
				t.Errorf("%s, %s: found %v", kind, role, found)
			}
			waitFor(t, "the healing of a file that is "+kind, func() bool { return len(n.Damage().Open()) == 0 })
			if !bytes.Equal(readFile(t, path), good) {
				t.Fatalf("%s, %s: the file differs", kind, role)
			}
		}
	}
}

func TestStartFindsCutMissingAndStaleFiles(t *testing.T) {
	t.Parallel()
	c, stale := bank(t, 3)
	n := c.followers()[0]
	path := n.path("bank")
	good := readFile(t, path)
	for _, spoil := range []func(){
		func() { must(t, os.Truncate(path, 3*pages.BlockSize)) },
		func() { must(t, os.Remove(path)) },
		func() { overwrite(t, path, stale) },
	} {
		n = c.restart(n, spoil)
		n.awaitContent(t, good)
	}
}

func TestLeaderServesNoDamagedBlock(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 3)
	n := c.leader()
	good := readFile(t, n.path("bank"))

	findings := n.Damage().Watch()
	forge(t, n.path("bank"), "250")
	if got, err := n.dump(t, "bank"); err != nil || !bytes.Equal(got, good) {
		t.Errorf("the dump differs: %v", err)
	}
	awaitFinding(t, findings, damage.Healed)

	for _, text := range []string{
		"SELECT sum(length(note)) FROM a", "PRAGMA integrity_check", "UPDATE a SET note = note || 'x' WHERE id IN (249, 251)",
	} {
		findings = n.Damage().Watch()
		n.forgetCaches()
		forge(t, n.path("bank"), "250")
		if got := c.do("bank", text); strings.HasPrefix(text, "PRAGMA") && got != "ok" {
			t.Errorf("%s returned %q", text, got)
		}
		awaitFinding(t, findings, damage.Healed)
		if got := c.do("bank", countGood); got != accounts {
			t.Errorf("after %s, %s accounts are right", text, got)
		}
	}
}

func TestTwoDamagedCopiesHealEachOtherWhileTheThirdIsDown(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 3)
	c.followers()[0].stop()
	good := readFile(t, c.leader().path("bank"))
	for at, n := range c.all() {
		forge(t, n.path("bank"), []string{"100", "400"}[at])
	}
	for _, n := range c.all() {
		n.verified(t)
		n.awaitContent(t, good)
	}
	c.do("bank", "DELETE FROM a WHERE id = 1")
}

func TestDamageWaitsForTheOnlyGoodCopy(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 3)
	away := c.followers()[0]
	away.stop()
	for _, n := range c.all() {
		forge(t, n.path("bank"), "250")
	}
	n := c.leader()
	n.verified(t)
	awaitFinding(t, n.Damage().Open, damage.Found)
	if _, err := n.connect(t, "bank").try(t.Context(), "SELECT 1 FROM a WHERE id = 1"); !isAgain(err) {
		t.Errorf("a statement returned %v", err)
	}
	c.do("other", "INSERT INTO t VALUES (2)")
	c.start(away.id, away.dir)
	if got := c.do("bank", countGood); got != accounts {
		t.Errorf("%s accounts are right", got)
	}
}

func TestWithoutAGoodCopyOnlyThatDatabaseFails(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 1)
	n := c.leader()
	path := n.path("bank")
	good := readFile(t, path)
	forge(t, path, "250")
	forged := readFile(t, path)
	n.forgetCaches()
	n.connect(t, "bank").fails(countGood, capability.Internal, "database bank is damaged")
	awaitFinding(t, n.Damage().Open, damage.Lost)
	manifest := n.Current().State.snapshots.path
	waitFor(t, "the manifest", func() bool { return bytes.Contains(readFile(t, manifest), []byte("checksum")) })

	n = c.restart(n, func() {})
	awaitFinding(t, n.Damage().Open, damage.Lost)
	c.leader().connect(t, "bank").fails("SELECT 1 FROM a WHERE id = 1", capability.Internal, "wasmatrix sql --load")
	if _, err := n.dump(t, "bank"); !damage.Is(err) {
		t.Errorf("the dump returned %v", err)
	}

	c.forgetLog() // a start finds the dropped entries again
	added := c.start("added", t.TempDir())
	c.follow(1, "n0")
	c.do("other", "INSERT INTO t VALUES (2)")
	c.converged("other")
	awaitFinding(t, added.Damage().Open, damage.Lost)
	if bytes.Contains(readFile(t, added.path("bank")), []byte("balance-9")) || !bytes.Equal(readFile(t, path), forged) {
		t.Error("the damage was copied, or the damaged file wasn't kept")
	}

	must(t, c.leader().Load(t.Context(), "sql", "bank", bytes.NewReader(good), 1<<30))
	if got := c.do("bank", countGood); got != accounts {
		t.Errorf("%s accounts are right", got)
	}
	c.converged("bank")
	waitFor(t, "the end of the damage", func() bool { return len(n.Damage().Open())+len(added.Damage().Open()) == 0 })
}

func TestLostDatabaseCanBePutBackOrDeleted(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 1)
	n := c.leader()
	good := readFile(t, n.path("bank"))
	for _, end := range []func(){
		func() { overwrite(t, n.path("bank"), good); n.verified(t) },
		func() { must(t, second(n.Delete(t.Context(), "sql", "bank", nil))) },
	} {
		findings := n.Damage().Watch()
		forge(t, n.path("bank"), "250")
		n.verified(t)
		awaitFinding(t, findings, damage.Lost)
		end()
		awaitFinding(t, findings, damage.Healed)
	}
	c.do("bank", "CREATE TABLE a(v)")
}

func TestVerifyWritesADamagedManifestAgain(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 1)
	n := c.leader()
	path := n.Current().State.snapshots.path
	overwrite(t, path, []byte("wmsql\x01xxxx"))
	if found := n.verified(t); len(found) != 1 || found[0].State != damage.Healed {
		t.Errorf("found %v", found)
	}
	_, err := decodeManifest(readFile(t, path))
	must(t, err)
}

// After a restart, a follower's files have blocks of entries that it applies only when a leader
// tells it to.
func TestRestartsDuringWritesAreNoDamage(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 3)
	for range 3 {
		c.do("bank", "UPDATE a SET note = note || hex(randomblob(200)); DELETE FROM a WHERE id % 7 = abs(random()) % 7; VACUUM")
		c.converged("bank")
		n := c.restart(c.followers()[0], func() {})
		findings, written := n.Damage().Watch(), make(chan error)
		go func() {
			var err error
			for range 20 {
				_, failure := c.anywhere("bank", "UPDATE a SET note = hex(randomblob(100)) WHERE id % 50 = abs(random()) % 50")
				err = errors.Join(err, failure)
			}
			written <- err
		}()
		found := slices.Concat(n.verified(t), c.leader().verified(t), findings())
		if err := <-written; err != nil || len(found) > 0 {
			t.Fatalf("found %v; the writes: %v", found, err)
		}
	}
}

// Verify, which may look at any moment, once reported the healing before the new name was synced.
func TestHealedFileSurvivesAPowerFailure(t *testing.T) {
	t.Parallel()
	c, _ := bank(t, 2)
	n := c.followers()[0]
	path, file := n.path("bank"), n.Current().State.withFile(key{"sql", "bank"}).file
	good := readFile(t, path)
	for name, spoil := range map[string]func(){
		"changed": func() { forge(t, path, "250") },
		"deleted": func() { must(t, os.Remove(path)) },
	} {
		findings, left := n.Damage().Watch(), t.TempDir()
		spoil()
		power := disktest.New(t, filepath.Dir(path))
		failPower := sync.OnceFunc(func() { power.AfterPowerFailure(left, 0) })
		power.BeforeSync(func(string) error {
			if len(findings()) > 0 && file.Damage() == nil {
				failPower()
			}
			return nil
		})
		n.verified(t)
		awaitFinding(t, findings, damage.Healed)
		failPower()
		if !bytes.Equal(readFile(t, filepath.Join(left, filepath.Base(path))), good) {
			t.Errorf("the file that was %s is damaged again", name)
		}
	}
}

func noBlocks(pages.WriteFunc) error { return nil }

func TestTransactionThatBeganBeforeACorrectionIsNotCommitted(t *testing.T) {
	t.Parallel()
	n := founded(t, 1).leader()
	g := n.connect(t, "db")
	g.do("CREATE TABLE t(v); BEGIN; INSERT INTO t VALUES (1)")
	file := g.db.file
	must(t, file.Apply(pages.Commit{Size: file.State().Size, Replaces: true}, noBlocks)) // begins an epoch, as a correction does
	if _, err := g.try(t.Context(), "COMMIT"); !isAgain(err) {
		t.Errorf("the commit returned %v", err)
	}
	n.connect(t, "db").want("SELECT count(*) FROM t", "0")
}

func TestCopyWithAnotherSizeThanMostIsDamaged(t *testing.T) {
	t.Parallel()
	c := founded(t, 3)
	c.do("db", "CREATE TABLE t(v)")
	c.converged("db")
	n := c.followers()[0]
	must(t, n.Current().State.withFile(key{"sql", "db"}).file.Apply(pages.Commit{Size: pages.BlockSize}, noBlocks))
	waitFor(t, "the damage to be found", func() bool { return damage.Is(second(n.compare(t.Context(), n.Current()))) })
	must(t, second(c.leader().compare(t.Context(), c.leader().Current())))
}
