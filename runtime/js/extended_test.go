package js_test

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime"
	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
	"github.com/wasmatrix/wasmatrix/runtime/js/script"
)

// Node's own tests, and real packages, check much more of these modules: see make large.
func TestModulesThatNeedTheHost(t *testing.T) {
	t.Parallel()
	app := jstest.App{Session: jstest.OpenProviders(t, true).Session, Spec: runtime.Spec{Scratch: 4 << 20}}
	app.Settings = script.Settings{Node: true, NewKinds: true, Bindings: []script.Binding{
		{Name: "DB", Kind: script.D1}, {Name: "LIMITER", Kind: script.RateLimit, Target: "2 60 a"},
		{Name: "IMAGES", Kind: script.Absent, Target: "Cloudflare Images"},
	}}
	for _, part := range []string{"fs/testdata/fs", "sqlite/testdata/sqlite", "nodehttp/testdata/http", "compression/testdata/zlib",
		"crypto/testdata/bcrypt", "bindings/testdata/app"} {
		jstest.Suite(t, part+".js", app)
	}
}
