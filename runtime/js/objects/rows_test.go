package jsobjects_test

import (
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestCursorReadsMoreRowsThanFitIntoMemory(t *testing.T) {
	all := jstest.OpenObjects(t)
	app := all.Bind(jstest.App{Source: "export * from './testdata/rows.js'; export { default } from './testdata/rows.js'"})
	app.Session, app.Spec.MemoryLimit = jstest.OpenProviders(t, false).Session, 32<<20
	all.Deploy(t, jstest.Start(t, app), "", nil)
	if got := get(t, jstest.Serve(t, app).URL); got != "[1,[100,5049]]" {
		t.Errorf("got %s", got)
	}
}
