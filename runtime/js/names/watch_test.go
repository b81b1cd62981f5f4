package names_test

import "testing"

func TestWatchersSeeTheChangesOfTheProcess(t *testing.T) {
	t.Parallel()
	run(t, "import './testdata/watch.js'")
}
