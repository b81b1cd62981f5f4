package sqlite_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
	"github.com/wasmatrix/wasmatrix/runtime/js/sqlite"
)

type aloneGuest struct{ native.Guest }

func (aloneGuest) Yield() {}

func TestScriptWarnsOnceIfAParameterHasChangedItsValue(t *testing.T) {
	for text, want := range map[string]string{
		"UPDATE t SET a = $2, b = 'secret' WHERE id = $1": "$2 gets value 1",

		"SELECT ?, :1": ":1 gets value 2", "SELECT $1, @1": "@1 gets value 2", "SELECT $1; SELECT $2": "$2 gets value 1",
		"SELECT $1, $2, $1": "", "SELECT ?2, ?1, '$'": "", "SELECT ?1, $2": "", "SELECT $a, $2": "", "SELECT $02, $7": "",
		"SELECT '$2', a$2, [$2] /* $2 */, $1, $2": "", "SELECT :": "",
	} {
		var log strings.Builder
		for r, n := (&native.Run{Guest: aloneGuest{}, Stderr: &log, Warned: new(atomic.Uint64)}), 0; n < 2; n++ {
			sqlite.WarnIfRenumbered(r, text, 2)
		}
		// Count finds "" once only in an empty text.
		if got := log.String(); strings.Count(got, want) != 1 || strings.Contains(got, "secret") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
