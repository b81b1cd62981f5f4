package shop

import (
	"os"
	"strings"
	"testing"
)

func TestEmptyNameIsInvalid(t *testing.T) {
	if checkName("") == nil {
		t.Error("it is valid")
	}
}

func TestGuestsAreBuiltWithoutOurFlags(t *testing.T) {
	if flags := os.Getenv("GOFLAGS"); strings.Contains(flags, "-tags") {
		t.Errorf("GOFLAGS is %q", flags)
	}
}

func TestOnlyAdminsStore(t *testing.T) {
	t.Parallel()
	f, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if store(f, false, 2, "a") == nil || store(f, true, 2, "a") != nil || store(f, true, 1, "a") != nil {
		t.Error("the wrong user was refused")
	}
}

func TestNewFilesStay(t *testing.T) {
	if err := sweep("absent", false, false); err != nil {
		t.Error(err)
	}
}
