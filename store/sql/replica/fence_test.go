package replica_test

import (
	"crypto/rand"
	"errors"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/store/sql/replica"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

func TestReplacedProcessCommitsNothing(t *testing.T) {
	t.Parallel()
	g := sqltest.Group(t)
	connect := func(database string, writer uint32) func(text string, want error) {
		c := g.Connect(capability.TypeSQL, database)
		t.Cleanup(c.Close)
		limits := replica.Limits{Quota: 1 << 20, Patience: time.Minute, Fence: replica.Fence{Database: "volume", Writer: writer}}
		return func(text string, want error) {
			t.Helper()
			call := replica.Call{Began: time.Now()}
			rand.Read(call.ID[:])
			if _, _, err := c.Run(t.Context(), call, capability.Statement{Text: text}, limits); !errors.Is(err, want) {
				t.Errorf("writer %d: %s: got %v, want %v", writer, text, err, want)
			}
		}
	}
	volume, old, next := connect("volume", 0), connect("shop", 7), connect("shop", 8)
	old("CREATE TABLE seats (n UNIQUE)", capability.ErrReplaced)
	volume("PRAGMA user_version = 7", nil)
	old("CREATE TABLE seats (n UNIQUE); BEGIN; INSERT INTO seats VALUES (1)", nil)
	volume("PRAGMA user_version = 8", nil)
	old("COMMIT", capability.ErrReplaced)
	old("INSERT INTO seats VALUES (1)", capability.ErrReplaced)
	old("BEGIN; SELECT * FROM seats; INSERT INTO seats VALUES (1)", capability.ErrReplaced)
	next("INSERT INTO seats VALUES (1)", nil)
}
