package stories

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// diaryServer counts the paths that it has stored in memory, and appends them to a file.
const diaryServer = `const fs = require('node:fs');
let stored = 0;
require('node:http').createServer((req, res) => {
  const file = fs.openSync('/data/diary', 'a');
  if (req.url !== '/') {
    fs.writeSync(file, req.url);
    fs.fsyncSync(file);
    stored++;
  }
  fs.closeSync(file);
  res.end(stored + ' new in ' + fs.readFileSync('/data/diary'));
}).listen(8080);`

func (p project) deploysDiary() {
	p.has("main.js", diaryServer, "wasmatrix.yaml",
		"app: diary\ncomponents: {web: {module: main.js, process: true, http: /, volume: /data}}")
	p.types("wasmatrix deploy", 0, "")
	serves(p.t, p.node, "/", "200 0 new")
}

func TestProcessKeepsItsMemoryBetweenRequests(t *testing.T) {
	p := newProject(t)
	p.deploysDiary()
	answers(t, p.node, "/monday", "200 1 new")
	answers(t, p.node, "/tuesday", "200 2 new")
	p.types("wasmatrix update --env RUN=2 diary.web", 0, "")
	serves(t, p.node, "/", "200 0 new in /monday/tuesday")
}

// The rows stayed, but the uploads that they named were gone, and later ones were lost.
func TestRollbackKeepsTheVolumeOfAProcessWithRows(t *testing.T) {
	p := newProject(t)
	for _, volume := range []string{"none, env: {VERSION: old}", "/data"} {
		p.has("main.js", diaryServer, "wasmatrix.yaml", "app: diary\ncomponents: {web: {module: main.js, process: true, http: /, "+
			"capability: {sql: [sql:write]}, volume: "+volume+"}}")
		p.types("wasmatrix deploy --yes", 0, "")
	}
	serves(t, p.node, "/monday", "new in /monday")
	p.types("wasmatrix app rollback diary", 0, "copy of release 1")
	serves(t, p.node, "/", "200 0 new in /monday")
}

func TestVolumeFollowsItsProcessToAnotherHost(t *testing.T) {
	t.Parallel()
	c := formVoters(t, 3)
	p := project{t, c.Any(), t.TempDir()}
	p.deploysDiary()
	rig.WaitReady(t, c.Nodes()...)
	serves(t, p.node, "/monday", "new in /monday")
	host := c.Get(p.node.Inspect("diary.web").NodeName)
	run(t, p.node, "node", "drain", host.Name)
	host.Kill()
	p.node = c.Any()
	serves(t, p.node, "/", "200 0 new in /monday")
	p.types("wasmatrix volume get diary.web diary copy && cat copy", 0, "/monday")
}

// hasRooms writes the app of testdata/rooms.js, with further settings.
func (p project) hasRooms(app, settings string) {
	p.has("rooms.js", read(p.t, "testdata/rooms.js"), "wasmatrix.yaml",
		"app: "+app+"\ncomponents: {rooms: {module: rooms.js, http: /, objects: {ROOM: Room}, "+settings+"}}")
}

func TestObjectsKeepTheirDataAndAlarmsThroughADeploy(t *testing.T) {
	p := newProject(t)
	p.hasRooms("chat", "env: {VERSION: quiet}, count: 1")
	p.types("wasmatrix deploy", 0, "")
	answers(t, p.node, "/a/add", "200 quiet 1")
	answers(t, p.node, "/a/add", "200 quiet 2")
	answers(t, p.node, "/b/add", "200 quiet 1")
	answers(t, p.node, "/a/ring/0", "200")
	p.hasRooms("chat", "env: {VERSION: loud}, count: 1")
	p.types("wasmatrix deploy", 0, "")
	serves(t, p.node, "/a", "200 loud 2 rang in a")
}
