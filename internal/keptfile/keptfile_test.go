package keptfile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var kept = &pb.KeptClaims{Claims: []*pb.Claim{{ScheduleId: "job", Holder: "a"}, {ScheduleId: "other", Holder: "b"}}}

// written returns the path and the content of a new file.
func written(t *testing.T) (path string, raw []byte) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "claims")
	if err := Write(path, kept); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return path, raw
}

func readAs(t *testing.T, path string, raw []byte) (*pb.KeptClaims, error) {
	t.Helper()
	if err := os.WriteFile(path, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	got := &pb.KeptClaims{}
	return got, Read(path, got)
}

func TestEveryChangedByteAndEveryCutIsNoticed(t *testing.T) {
	path, raw := written(t)
	if got, err := readAs(t, path, raw); err != nil || !proto.Equal(got, kept) {
		t.Fatalf("the intact file has %v, %v", got, err)
	}
	for at := range raw {
		if got, err := readAs(t, path, raw[:at]); !errors.Is(err, ErrDamaged) {
			t.Errorf("cut to %d bytes, the file has %v, %v", at, got, err)
		}
		for _, to := range []byte{0, firstField[0], raw[at] ^ 1, ^raw[at]} {
			changed := slices.Clone(raw)
			changed[at] = to
			if got, err := readAs(t, path, changed); to != raw[at] && !errors.Is(err, ErrDamaged) {
				t.Errorf("with %#x at %d, the file has %v, %v", to, at, got, err)
			}
		}
	}
}

func TestVersionsWithAndWithoutChecksumsReadEachOthersFiles(t *testing.T) {
	path, raw := written(t)
	got := &pb.KeptClaims{}
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(raw, got); err != nil || !proto.Equal(got, kept) {
		t.Errorf("an older version reads %v, %v", got, err)
	}
	old, err := proto.Marshal(kept)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := readAs(t, path, old); err != nil || !proto.Equal(got, kept) {
		t.Errorf("the file of an older version has %v, %v", got, err)
	}
}
