package process_test

import (
	"os"
	"testing"

	"github.com/wasmatrix/wasmatrix/runtime/js/jstest"
)

func TestLocalTimeAndVariablesAreThoseOfNode(t *testing.T) {
	want, err := os.ReadFile("testdata/globals.txt")
	if err != nil {
		t.Fatal(err)
	}
	app := jstest.App{Source: "import './testdata/globals.cjs'"}
	app.Spec.Env = map[string]string{"TZ": "Europe/Berlin"}
	if _, got := jstest.OpenProviders(t, false).RunProcess(t.Context(), t, app); got != string(want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
