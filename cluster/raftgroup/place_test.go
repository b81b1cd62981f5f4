package raftgroup

import (
	"os"
	"testing"
)

func TestDamagedPlaceIsRejected(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, text := range []string{"", "{", `{"generation":0,"dir":"x"}`, `{"generation":1,"dir":"../x"}`} {
		if err := os.WriteFile(placePath(dir), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if p, _, err := readPlace(dir); err == nil {
			t.Errorf("%q was read as %+v", text, p)
		}
	}
}
