package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/cluster/feature"
	"github.com/wasmatrix/wasmatrix/logging"
)

func TestNodeOpensOnlyTheFormatsThatItKnows(t *testing.T) {
	current := fmt.Sprintln(feature.DataFormat)
	for stored, refusal := range map[string]string{
		"none": "", "7": "", current: "", strings.TrimSpace(current) + "\r\n": "",
		fmt.Sprintln(feature.DataFormat + 1): "install the later version again",
		"":                                   "not the number of a data format", "0": "not the number", "eight": "not the number",
	} {
		n := &node{cfg: Config{DataDir: filepath.Join(t.TempDir(), "data"), Log: logging.Discard().Logger()}}
		path := filepath.Join(n.cfg.DataDir, formatFile)
		err := os.Mkdir(n.cfg.DataDir, 0o700)
		if err == nil && stored != "none" {
			err = os.WriteFile(path, []byte(stored), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		for how, err := range map[string]error{"check": checkDataDir(n.cfg.DataDir), "open": n.openDataDir(t.Context())} {
			if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
				t.Errorf("%s %q: got %v, want %q", how, stored, err, refusal)
			}
		}
		want := stored
		if refusal == "" {
			want = current
		}
		if now, err := os.ReadFile(path); err != nil || strings.TrimSpace(string(now)) != strings.TrimSpace(want) {
			t.Errorf("%q has become %q (%v)", stored, now, err)
		}
		if _, err := os.Stat(filepath.Join(n.cfg.DataDir, "node-id")); (err == nil) != (refusal == "") {
			t.Errorf("%q: the file node-id: %v", stored, err)
		}
		if err := n.close(); err != nil {
			t.Error(err)
		}
	}
}
