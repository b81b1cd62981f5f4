package main

import (
	"os/exec"
	"path/filepath"
	"testing"
)

func TestProgramSellsNoSoldOutItem(t *testing.T) {
	program := filepath.Join(t.TempDir(), "kiosk")
	if out, err := exec.Command("go", "build", "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	cmd := exec.Command(program)
	cmd.Env = []string{}
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "it is sold out\n" {
		t.Errorf("%v: %q", err, out)
	}
}
