package jsbuild_test

import (
	"strings"
	"testing"
)

func TestAddOnsOfAChildAreNamed(t *testing.T) {
	t.Parallel()
	for launcher, named := range map[string]bool{
		"require('child_process').spawn('node', ['src/main.js', 'broken.js'])": true,
		"console.log('src/main.js')": false,
	} {
		notes := build(t, asProject(t, "start.js", files{
			"package.json": "{}", "start.js": "require('./launch')", "launch.js": launcher, "src/main.js": "require('disk')",
			"broken.js": "}", "node_modules/disk/index.js": "require('./disk.node')", "node_modules/disk/disk.node": "",
		})).Notes
		if strings.Contains(strings.Join(notes, ""), "src/main.js: scripts can't load the native add-ons of disk;") != named {
			t.Errorf("%s: the notes are %q", launcher, notes)
		}
	}
}
