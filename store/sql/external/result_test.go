//go:build all

package external

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/ram"
)

func TestRowsThatGetNoMemoryFailTheirStatement(t *testing.T) {
	onBoth(t, func(r rig) {
		g := r.guest(r.provider())
		defer g.Close()
		account := ram.New(2 << 20).Open(ram.Use{App: "shop", For: ram.Databases})
		_, err := g.Run(account.Lend(t.Context()), g.statement("SELECT repeat('a', 3000000)"))
		r.isError(err, capability.Exhausted, "short of memory", "a large result")
		g.must("SELECT 1")
	})
}
