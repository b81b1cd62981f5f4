//go:build all

package e2e

import (
	"cmp"
	"crypto/sha256"
	"encoding/csv"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/wasmatrix/wasmatrix/api"
	"github.com/wasmatrix/wasmatrix/backup/store/storetest"
	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/store/blob/blobtest"
)

var (
	undoRounds = flag.Int("undo.rounds", 1, "how often the model of undo takes each kind of step")
	undoSeed   = flag.Uint64("undo.seed", 1, "its seed; 0 for a random one")
)

// modelApp is what an app should have. Each change adds a table that is named after its step.
type modelApp struct {
	tables    string
	unsettled int    // the step of a failed deploy whose migration the database has, or 0
	blob, key string // digests
	page      string // "" while the app is removed
}

// modelMoment is what all apps had before a step.
type modelMoment struct {
	at   time.Time
	apps map[string]modelApp
}

// undoModel takes steps in a cluster and in its model.
type undoModel struct {
	t       *testing.T
	n       *rig.Node
	random  *rand.Rand
	apps    map[string]modelApp
	moments []modelMoment // by step
	// released has the steps whose migrations a release has included. A restore can make such a step
	// unsettled again, but no later deploy may undo it.
	released map[int]bool

	bucket, backup, backupKey string
	goodAt                    time.Time // of the backup, after the last step
	fromBackup                int       // how many restores
	inS3                      bool
	previews                  map[string]bool
}

var modelApps = []string{"blog", "shop", "wiki"}

//test:undo
//test:nightly
func TestUndoAndBackupsAgreeWithAModel(t *testing.T) {
	t.Parallel()
	disk, err := rig.NewVolume(t, filepath.Join(t.TempDir(), "disk"), 400<<20) // each history gets 40 MiB
	if err != nil {
		t.Skip(err)
	}
	c, server, seed := product.New(t), storetest.Start(t), cmp.Or(*undoSeed, rand.Uint64())
	useStorage(c, server)
	t.Logf("repeat this with: make undo UNDO_SEED=%d UNDO_ROUNDS=%d", seed, *undoRounds)
	m := &undoModel{
		t: t, n: c.NodeOn("n1", rig.Host{DataDir: disk.Path()}), random: rand.New(rand.NewPCG(seed, 0)),
		apps: map[string]modelApp{}, released: map[int]bool{}, previews: map[string]bool{}, bucket: server.Storage.GetUrl(),
	}
	m.n.Start()
	rig.Wait(t, "the node", time.Minute, m.n.Ready)
	for _, app := range modelApps {
		m.start(app)
		m.write(app)
	}
	m.startBackup("")
	kinds := map[string]func(app string){
		"write": m.write, "write much": m.writeMuch, "deploy": m.deploy, "fail a migration": m.failMigration, "preview": m.preview,
		"restore": m.restore, "remove": m.remove, "move blobs": m.moveBlobs, "start a backup": m.startBackup,
	}
	steps := slices.Repeat(slices.Sorted(maps.Keys(kinds)), *undoRounds)
	m.random.Shuffle(len(steps), func(a, b int) { steps[a], steps[b] = steps[b], steps[a] })
	for _, kind := range steps {
		m.moments = append(m.moments, modelMoment{time.Now(), maps.Clone(m.apps)})
		app := m.anyApp()
		t.Logf("step %d: %s, %s", m.step(), kind, app)
		kinds[kind](app)
		m.checkHistory(m.anyApp())
		m.checkBackup(m.anyApp())
		m.check(modelApps...)
	}
	if m.fromBackup == 0 {
		t.Error("no backup has claimed a moment")
	}
	t.Logf("%d restores from backups", m.fromBackup)
}

func (m *undoModel) step() int { return len(m.moments) }

func (m *undoModel) anyApp() string { return modelApps[m.random.IntN(len(modelApps))] }

func (m *undoModel) change(app string, edit func(*modelApp)) {
	a := m.apps[app]
	edit(&a)
	m.apps[app] = a
}

// do runs a command that must succeed, and returns its notes.
func (m *undoModel) do(args ...string) string {
	m.t.Helper()
	return tells(m.t, m.n, 0, ".*", args...)[0]
}

func modelDigest(content []byte) string { return fmt.Sprintf("%.6x", sha256.Sum256(content)) }

var absentValue = regexp.MustCompile("there is no blob|has no key")

// check compares apps with the model.
func (m *undoModel) check(apps ...string) {
	m.t.Helper()
	for _, app := range apps {
		read := func(command string) string {
			file := filepath.Join(m.t.TempDir(), "value")
			r := m.n.CLI(command, "get", "--timeout", "1m", app, "value", file)
			content, err := os.ReadFile(file)
			if errors.Is(err, fs.ErrNotExist) && absentValue.MatchString(r.Stdout+r.Stderr) {
				return ""
			} else if err = errors.Join(r.Err(), err); err != nil {
				m.t.Fatal(err)
			}
			return modelDigest(content)
		}
		got := m.apps[app]
		got.blob, got.key = read("blob"), read("kv")
		got.tables = strings.Trim(query(m.t, m.n, app,
			"SELECT coalesce(group_concat(' ' || name, '' ORDER BY name), '') FROM sqlite_schema WHERE name GLOB 't[0-9]*'"), `[]"`)
		if got != m.apps[app] {
			m.t.Fatalf("%s has %+v, want %+v", app, got, m.apps[app])
		}
		if got.page != "" {
			waitServes(m.t, m.n, "/"+app+"/page", got.page)
		}
	}
}

var printedUndo = regexp.MustCompile(`to undo [^:\n]*: wasmatrix (.*)`)

// undo runs the only undo command in some notes, checks its result, and returns its notes.
func (m *undoModel) undo(app, notes string, want modelApp) string {
	m.t.Helper()
	found := printedUndo.FindAllStringSubmatch(notes, -1)
	if len(found) != 1 {
		m.t.Fatalf("want one undo command in: %s", notes)
	}
	words := csv.NewReader(strings.NewReader(found[0][1]))
	words.Comma = ' '
	args, err := words.Read()
	if err != nil {
		m.t.Fatal(err)
	}
	notes = m.do(append(args, "--yes")...)
	m.apps[app] = want
	m.check(app)
	return notes
}

// undoAndRedo is like undo, and then also runs the undo command that it prints.
func (m *undoModel) undoAndRedo(app, notes string, want modelApp) {
	m.t.Helper()
	m.check(app)
	now := m.apps[app]
	m.undo(app, m.undo(app, notes, want), now)
}

func (m *undoModel) putBlob(app string, size int) string {
	content := fmt.Appendf(blobtest.Content(1, size), "%d", m.random.Uint64())
	m.do("blob", "put", app, "value", blobFile(m.t, content))
	return modelDigest(content)
}

func (m *undoModel) write(app string) {
	table := fmt.Sprintf(" t%04d", m.step())
	query(m.t, m.n, app, "CREATE TABLE"+table+" (v)")
	m.do("kv", "put", app, "value", blobFile(m.t, []byte(app+table)))
	m.change(app, func(a *modelApp) {
		a.tables, a.blob, a.key = a.tables+table, m.putBlob(app, 100<<10), modelDigest([]byte(app+table))
	})
}

// writeMuch fills about a third of the histories.
func (m *undoModel) writeMuch(app string) {
	for range 4 {
		query(m.t, m.n, app, "DROP TABLE IF EXISTS bulk; CREATE TABLE bulk AS SELECT randomblob(65000) FROM generate_series(1, 48)")
		m.change(app, func(a *modelApp) { a.blob = m.putBlob(app, 3<<20) })
	}
}

// project returns a directory with an app as the model has it, and with further migrations.
func (m *undoModel) project(app, page string, more ...string) string {
	const config = "app: %s\nid: test\nmigrations: migrations\ncomponents:\n  site: {static: site, http: /%[1]s}\n"
	files := fstest.MapFS{
		"site/page": {Data: []byte(page)}, "wasmatrix.yaml": {Data: fmt.Appendf(nil, config, app)}, "migrations": {Mode: fs.ModeDir},
	}
	for _, table := range append(strings.Fields(m.apps[app].tables), more...) {
		if number, migrated := strings.CutSuffix(table[1:], "m"); migrated {
			files["migrations/"+number+".sql"] = &fstest.MapFile{Data: []byte("CREATE TABLE " + table + " (v);")}
		}
	}
	dir := m.t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		m.t.Fatal(err)
	}
	return dir
}

// start deploys an app that the cluster lacks.
func (m *undoModel) start(app string) {
	m.do("deploy", m.project(app, "first"))
	m.released[m.apps[app].unsettled] = true
	m.change(app, func(a *modelApp) { a.page, a.unsettled = "first", 0 })
}

// migrate deploys an app with a new migration, and tries the undo of that. It returns the other
// notes, and what the app had before the first try of the deploy.
func (m *undoModel) migrate(app string, fails bool) (notes string, before modelApp) {
	table, code := fmt.Sprintf("t%04dm", m.step()), 0
	more := []string{table}
	if fails {
		more, code = append(more, "?9999m"), 1
	}
	notes = tells(m.t, m.n, code, ".*", "deploy", fmt.Sprint("--no-trial=", fails), m.project(app, table, more...))[0]
	first := cmp.Or(m.apps[app].unsettled, m.step())
	if m.released[first] || strings.Contains(notes, "a failed deploy ran migrations") {
		first = m.step()
	}
	m.released[first] = !fails
	before = m.moments[first-1].apps[app]
	m.change(app, func(a *modelApp) {
		a.tables, a.unsettled = a.tables+" "+table, first
		if !fails {
			a.page, a.unsettled = table, 0
		}
	})
	want, ofRows := m.apps[app], printedUndo.FindString(notes)
	want.tables = before.tables
	m.undoAndRedo(app, ofRows, want)
	return strings.Replace(notes, ofRows, "", 1), before
}

func (m *undoModel) deploy(app string) {
	notes, before := m.migrate(app, false)
	m.undoAndRedo(app, notes, before)
}

func (m *undoModel) failMigration(app string) { m.migrate(app, true) }

// preview opens a preview and changes its data, or closes it.
func (m *undoModel) preview(app string) {
	m.previews[app] = !m.previews[app]
	if !m.previews[app] {
		m.do("app", "rm", app, "--preview", "1")
		return
	}
	m.do("deploy", m.project(app, "preview", "t9999m"), "--preview", "1")
	m.writeMuch(app + "-1")
}

func (m *undoModel) remove(app string) {
	if m.previews[app] {
		m.preview(app)
	}
	notes, before := m.do("app", "rm", app, "--data", "--yes"), m.apps[app]
	m.apps[app], before.page = modelApp{}, ""
	m.check(app)
	m.undo(app, notes, before)
	m.start(app)
}

func (m *undoModel) moveBlobs(string) {
	m.inS3 = !m.inS3
	if m.inS3 {
		m.do("blob", "move", m.bucket, "--history-size", "30MiB")
	} else {
		m.do("blob", "move", "disks", "--yes")
	}
}

func (m *undoModel) startBackup(string) {
	m.do("backup", "stop", "--yes")
	m.backup, m.backupKey = startBackup(m.n, "file://"+m.t.TempDir())
	waitGood(m.t, m.n, time.Time{})
}

// pick returns the oldest moment in a period, or a random one. The oldest is the first to be lost.
func (m *undoModel) pick(from, to time.Time) (modelMoment, bool) {
	all := slices.DeleteFunc(slices.Clone(m.moments), func(o modelMoment) bool { return o.at.Before(from) || o.at.After(to) })
	share := max(0, 2*m.random.Float64()-1)
	if len(all) == 0 {
		return modelMoment{}, false
	}
	return all[int(share*float64(len(all)))], true
}

// restoreTo restores the data of an app, and checks it. A restore that fails must change nothing.
func (m *undoModel) restoreTo(app string, then modelMoment, flags ...string) rig.Result {
	m.t.Helper()
	r := m.n.CLI(append([]string{
		"app", "restore", app, "--to", then.at.Format(time.RFC3339Nano), "--yes", "--timeout", "2m", "-o", "table",
		"--with-release=false",
	}, flags...)...)
	if data := then.apps[app]; r.Code == 0 {
		data.page = m.apps[app].page
		m.apps[app] = data
	}
	m.check(app)
	return r
}

func (m *undoModel) historySince(app string) time.Time {
	var all []api.Database
	m.n.JSON(&all, "sql", "--list", "--timeout", "1m")
	return *all[slices.IndexFunc(all, func(d api.Database) bool { return d.Name == app })].HistorySince
}

// fromHistory restores an app to a moment that the cluster claims, and returns the notes.
func (m *undoModel) fromHistory(app string) string {
	then, ok := m.pick(m.historySince(app), time.Now())
	if !ok {
		m.t.Fatalf("the history of %s doesn't cover the last step", app)
	}
	r := m.restoreTo(app, then)
	if r.Code == 0 || m.historySince(app).After(then.at) {
		return r.Stderr
	}
	if !strings.Contains(r.Stderr, "had no room to keep what blob") {
		m.t.Fatal(r.Err())
	}
	rig.Wait(m.t, "status to admit: "+r.Stderr, 3*time.Minute, func() error {
		return rig.Want("a warning", strings.Contains(m.n.CLI("status").Stdout, "history of the blobs"), true)
	})
	return ""
}

func (m *undoModel) restore(app string) {
	before := m.apps[app]
	if notes := m.fromHistory(app); m.apps[app] != before {
		m.undoAndRedo(app, notes, before)
	}
}

func (m *undoModel) checkHistory(app string) {
	before := m.apps[app]
	if notes := m.fromHistory(app); m.apps[app] != before {
		m.undo(app, notes, before)
	}
}

func (m *undoModel) checkBackup(app string) {
	b, before := waitGood(m.t, m.n, m.moments[m.step()-1].at), m.apps[app]
	if slices.ContainsFunc(b.Losses, func(l api.BackupLoss) bool { return !l.Unwritten }) {
		m.t.Fatalf("the backup is %+v", b)
	}
	// The leader lists a loss a moment after writing a base, so check the previous step's claim.
	then, ok := m.pick(*cmp.Or(b.OldestAt, b.GoodAt), m.goodAt)
	m.goodAt = *b.GoodAt
	if !ok || slices.ContainsFunc(b.Losses, func(l api.BackupLoss) bool { return then.at.After(l.From) && then.at.Before(l.To) }) {
		m.t.Logf("no moment to restore from the backup, which has lost %v", b.Losses)
		return
	}
	m.fromBackup++
	if r := m.restoreTo(app, then, "--from", m.backup, "--backup-key", m.backupKey); r.Code != 0 {
		m.t.Fatal(r.Err())
	} else if m.apps[app] != before {
		m.undo(app, r.Stderr, before)
	}
}
