//go:build all

package stories

import (
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
)

// The calls come from the objects' own node, and from one that can't even vote.
func TestObjectsAnswerAsInWorkerd(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	p := project{t, c.Any(), t.TempDir()}
	var join struct {
		Token string `json:"token"`
	}
	p.node.JSON(&join, "join-token", "--role", "agent")
	c.Node("n2").Start("--join", p.node.Gossip(), "--join-token", join.Token)
	c.WaitFormed(2)
	must(t, os.CopyFS(p.dir, os.DirFS("testdata/objects")))
	p.types("wasmatrix deploy && wasmatrix deploy callee", 0, "the app callee fail until … http://callee.internal/")
	answers := make(chan string)
	for _, n := range c.Nodes() {
		go func() { answers <- answer(http.Get(ingress(n))) }()
	}
	for range c.Nodes() {
		isAsInWorkerd(t, <-answers)
	}
}

func isAsInWorkerd(t *testing.T, got string) {
	t.Helper()
	want, lines := read(t, "testdata/objects/want.txt"), strings.Split(strings.TrimPrefix(got, "200 "), "\n")
	for n, line := range strings.Split(strings.TrimSpace(want), "\n") {
		if lines[min(n, len(lines)-1)] != line {
			t.Fatalf("got %s\nwant %s", lines[min(n, len(lines)-1)], line)
		}
	}
}

// objectHost returns the node that runs objects, and the others.
func objectHost(t *testing.T, among []*rig.Node) (host *rig.Node, others []*rig.Node) {
	t.Helper()
	rig.WaitReady(t, among...)
	rig.Wait(t, "a leader of the databases", patience, func() error {
		others = slices.DeleteFunc(slices.Clone(among), func(n *rig.Node) bool {
			leads, _ := n.Metric("wasmatrix_sql_replica_is_leader")
			if leads == 1 {
				host = n
			}
			return leads == 1
		})
		return rig.Want("followers", len(others), len(among)-1)
	})
	return host, others
}

// chat lets a message pass between the clients of two nodes, and returns their connections.
func chat(t *testing.T, nodes []*rig.Node) (all []*websocket.Conn) {
	t.Helper()
	rig.Wait(t, "a message to pass", patience, func() error { // a busy machine may hold an election
		all = nil
		for _, n := range nodes {
			conn, _, err := websocket.Dial(t.Context(), ingress(n)+"/chat", nil)
			if err != nil {
				return err
			}
			t.Cleanup(func() { _ = conn.CloseNow() })
			all = append(all, conn)
		}
		err := all[0].Write(t.Context(), websocket.MessageText, nil)
		for _, conn := range all {
			_, _, lost := conn.Read(t.Context())
			err = errors.Join(err, lost)
		}
		return err
	})
	return all
}

func areSentAway(t *testing.T, conns []*websocket.Conn) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for _, conn := range conns {
		if _, _, err := conn.Read(ctx); websocket.CloseStatus(err) != websocket.StatusServiceRestart {
			t.Fatal("a WebSocket has ended with", err)
		}
	}
}

func TestObjectsFollowTheLeaderOfTheDatabases(t *testing.T) {
	t.Parallel()
	c := product.Form(t, 1)
	p := project{t, c.Any(), t.TempDir()}
	p.hasRooms("chat", "env: {VERSION: quiet}")
	p.types("wasmatrix deploy", 0, "3 instances")
	answers(t, p.node, "/a/add", "200 quiet 1")
	answers(t, p.node, "/asleep/ring/0", "200")
	for _, name := range []string{"n2", "n3"} {
		c.Node(name).Start("--join", p.node.Gossip())
	}
	c.WaitFormed(3)
	rig.Wait(t, "an instance on each voter", patience, func() error {
		nodes := map[string]bool{}
		for _, i := range p.node.PS() {
			nodes[i.NodeName] = i.Status == "running"
		}
		return rig.Want("that", nodes["n1"] && nodes["n2"] && nodes["n3"], true)
	})

	host, others := objectHost(t, c.Nodes())
	conns := chat(t, others)
	host.Pause()
	areSentAway(t, conns)
	serves(t, others[0], "/b/add", "200")
	host.Continue()
	if got := answer(http.Get(ingress(host) + "/b")); strings.HasPrefix(got, "200 quiet undefined") {
		t.Error("the old copy has answered:", got)
	}

	c.WaitFormed(3)
	host, others = objectHost(t, c.Nodes())
	conns, p.node = chat(t, others), others[0]
	p.types("wasmatrix node drain "+host.Name, 0, "")
	areSentAway(t, conns)
	serves(t, host, "/a", "200 quiet 1")

	conns = chat(t, others)
	p.hasRooms("chat", "env: {VERSION: loud}")
	p.types("wasmatrix deploy", 0, "")
	areSentAway(t, conns)
	prints(t, p.node, "rang in asleep", "logs", "chat")
}

func TestObjectsBelongToTheirApp(t *testing.T) {
	p := newProject(t)
	p.hasRooms("chat", "env: {VERSION: quiet}, count: 1")
	p.types("wasmatrix deploy", 0, "")
	answers(t, p.node, "/gone/add", "200")
	answers(t, p.node, "/gone/forget", "200")
	answers(t, p.node, "/a/ring/0", "200")
	p.types("curl -s -H 'X-Request-Id: mine' "+ingress(p.node)+"/a/add", 0, "quiet 1")
	prints(t, p.node, "added in a", "logs", "--request", "mine", "chat")
	database := p.types("wasmatrix object ls --name a chat Room | grep 'Room  *a .* 20'", 0, `chat\.\S+\.o`)
	p.types("wasmatrix sql "+database+" 'UPDATE _cf_KV SET value = value || 0'", 0, "")
	answers(t, p.node, "/a", "200 quiet 10")
	before := p.types("date -u +%FT%T.%NZ", 0, `\S+`)

	p.hasRooms("chat", "env: {VERSION: loud}, count: 1")
	p.types("wasmatrix deploy", 0, "")
	serves(t, p.node, "/a", "200 loud 10 rang in a")
	answers(t, p.node, "/a/add", "200 loud 11")
	answers(t, p.node, "/late/add", "200 loud 1")
	p.types("wasmatrix object ls chat", 0, `Room +a .* -\n … Room +late `)
	prints(t, p.node, "[]", "object", "ls", "--name", "gone", "chat")
	p.types("wasmatrix app restore chat --yes --to "+before+" && wasmatrix app clone chat silent --to "+before, 0, "")
	p.types("wasmatrix sql silent"+strings.TrimPrefix(database, "chat")+ // a copy for staging ran the alarms of production
		` "SELECT 'alarm ' || (user_version OR application_id) FROM pragma_user_version, pragma_application_id, _cf_KV"`, 0, "alarm 0")
	p.types("wasmatrix app clone --old-alarms chat staging --to "+before, 0, "")
	serves(t, p.node, "/a", "200 loud 10 rang in a")
	answers(t, p.node, "/late", "200 loud undefined")
	p.types("wasmatrix sql --yes --delete "+database, 0, "")
	answers(t, p.node, "/a", "200 loud undefined")

	p.types("wasmatrix app rm --yes --data chat && wasmatrix operator snapshot save all.snapshot", 0, "")
	p.node = product.Form(t, 1).Any()
	p.hasRooms("staging", "env: {VERSION: copy}, count: 1")
	p.types("wasmatrix operator snapshot restore --force all.snapshot && wasmatrix deploy", 0, "")
	prints(t, p.node, "rang in a", "logs", "staging")
	answers(t, p.node, "/a", "200 copy 10")
}

func TestBackupBringsObjectsAndAlarmsToANewHost(t *testing.T) {
	p := newProject(t)
	p.hasRooms("chat", "env: {VERSION: quiet}, count: 1")
	p.types("wasmatrix deploy", 0, "")
	p.node = throughBackup(t, p.node, func() {
		answers(t, p.node, "/a/add", "200 quiet 1")
		answers(t, p.node, "/asleep/ring/0", "200")
	})
	serves(t, p.node, "/a", "200 quiet 1")
	p.hasRooms("chat", "env: {VERSION: loud}, count: 1")
	p.types("wasmatrix deploy", 0, "")
	prints(t, p.node, "rang in asleep", "logs", "chat")
	p.types("wasmatrix status --check | grep 'no backup of its own'", 0, "")
	p.types("wasmatrix backup stop && ! wasmatrix status --check | grep 'no backup of its own'", 0, "")
}

func TestFailingObjectsHarmOnlyThemselves(t *testing.T) {
	p := newProject(t)
	p.hasRooms("chat", "fuel: 12000000000, count: 1, http-reuse: true")
	p.types("wasmatrix deploy && wasmatrix provider update sql --set quota=1MiB", 0, "")
	conns := chat(t, []*rig.Node{p.node})
	for method, want := range map[string]string{
		"spin": "fuel is used up", "hoard": "out of memory", "fill": "quota of 1.0 MiB", "circle": "look for a circle",
		"flood": "4096 calls wait for it, which is the limit overloaded",
	} {
		answers(t, p.node, "/"+method+"/add", "200 undefined 1")
		serves(t, p.node, "/"+method+"/"+method, want)
		answers(t, p.node, "/"+method, "200 undefined 1")
	}
	must(t, conns[0].Write(t.Context(), websocket.MessageText, nil))
	_, message, err := conns[0].Read(t.Context())
	must(t, errors.Join(err, contains(string(message), "undefined 2")))

	p.hasRooms("chat", "run-timeout: 1s, count: 1")
	p.types("wasmatrix deploy", 0, "")
	serves(t, p.node, "/spin", "200 undefined 1")
	answers(t, p.node, "/spin/spin", "50")
	prints(t, p.node, "has computed for 1s without waiting", "logs", "chat")
	serves(t, p.node, "/spin", "200 undefined 1")
	for _, inSQL := range []string{"cycle", "recount", "search"} {
		answers(t, p.node, "/spin/"+inSQL, "50")
		serves(t, p.node, "/spin", "200 undefined 1")
	}
}

func TestMigrationsRenameAndDeleteClasses(t *testing.T) {
	p := newProject(t)
	has := func(class, migrations string) {
		p.has("a.js", strings.Replace(read(t, "testdata/rooms.js"), "class Room", "class "+class, 1), "wrangler.json",
			`{"name": "chat", "main": "a.js", "wasmatrix": {"count": 1}, "migrations": [`+migrations+`],
			"durable_objects": {"bindings": [{"name": "ROOM", "class_name": "`+class+`"}]}}`)
	}
	const first = `{"tag": "1", "new_classes": ["Room"]}`
	has("Room", first)
	p.types("wasmatrix deploy", 0, "")
	answers(t, p.node, "/a/add", "200 undefined 1")
	has("Hall", first)
	p.types("wasmatrix deploy", 1, "nothing runs the objects of the class Room … renamed_classes")
	has("Hall", first+`, {"tag": "2", "renamed_classes": [{"from": "Room", "to": "Hall"}]}`)
	p.types("wasmatrix deploy", 0, "")
	has("Hall", "")
	p.types("wasmatrix deploy && wasmatrix object ls chat", 0, "Hall +a ")
	p.types("wasmatrix app rm chat --data", 1, "object a: delete")
	p.types("wasmatrix app rm chat && wasmatrix deploy", 0, "Release 1 of chat")
	answers(t, p.node, "/a/add", "200 undefined 2")

	has("Room", `{"tag": "3", "deleted_classes": ["Hall"], "new_sqlite_classes": ["Room"]}`)
	p.types("wasmatrix deploy", 1, "deletes all objects of the class Hall … --yes")
	p.types("wasmatrix deploy --yes >/dev/null 2>&1 && wasmatrix sql --list | wc -l", 0, "^1\n$")
	answers(t, p.node, "/a/add", "200 undefined 1")
	p.types("wasmatrix deploy && wasmatrix object rm chat Room", 1, `\(1\); add --yes`)
	p.types("wasmatrix object rm --yes chat Room", 0, "")
	answers(t, p.node, "/a/add", "200 undefined 1")
	p.types("sed -i 's/export class/class/' a.js && wasmatrix deploy", 2, "wrangler.json:2:.* the script doesn't export it")
}
