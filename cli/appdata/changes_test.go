package appdata

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestPreviewNamesTablesObjectsAndFiles(t *testing.T) {
	plan := &pb.RestorePlan{}
	if err := prototext.Unmarshal([]byte(`
		databases {name: "shop" changed: true now {size_bytes: 8192} then {size_bytes: 4096} more_tables: 2
			tables: [{name: "orders" now {} then {rows: 1204}}, {name: "a\n\033[2J" now {rows: 10000 at_least: true}}]}
		databases {name: "shop.same" now {size_bytes: 4096} then {size_bytes: 4096}}
		databases {name: "shop.a-b.o" changed: true label: "the lobby" then {size_bytes: 4096}}
		databases {provider_id: "sql" name: "shop.web.volume" changed: true files {returned {first: "img/a.png" count: 3}}}
		buckets {buckets: [{provider_id: "blob" name: "shop.web.volume" blobs: true written: 1},
			{name: "shop" deleted: 1 names {deleted {first: "a, b" count: 1}}}]}`), plan); err != nil {
		t.Fatal(err)
	}
	const want = `database shop: replace by 4KiB
  table orders: 0 rows now, 1,204 rows then
  table "a\n\x1b[2J": at least 10,000 rows now, absent then
  and 2 more tables
volume of shop.web:
  bring back img/a.png and 2 more
object "the lobby": bring back 4KiB
keys of shop: write 0, delete 1
  delete "a, b"`
	if got := strings.Join(changesOf(plan.GetDatabases(), plan.GetBuckets().GetBuckets()).lines(), "\n"); got != want {
		t.Errorf("got\n%s", got)
	}
}
