package names_test

import "testing"

func TestWatchersSeeTheChangesOfTheProcess(t *testing.T) {
	t.Parallel()
	run(t, "import './testdata/watch.js'")
}

func TestWatcherThatThrowsGetsTheNextEvent(t *testing.T) {
	t.Parallel()
	run(t, `import fs from 'node:fs';
		process.exitCode = 1;
		process.once('uncaughtException', () => {});
		fs.watch('/tmp', { persistent: false }, (_, name) => { if (name === 'a') throw new Error(name); process.exitCode = 0 });
		fs.mkdirSync('/tmp/a'); fs.mkdirSync('/tmp/b')`)
}
