package snapshotfile

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"google.golang.org/protobuf/proto"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

var (
	metadata = &pb.Snapshot{Version: 1, ClusterId: "c", Index: 7, Metadata: &pb.Metadata{ClusterId: "c"}}
	notes    = &pb.Bucket{ProviderId: "kv", Name: "notes"}
	ranges   = []*pb.KeyRange{
		{Bucket: notes, Keys: []*pb.StoredKey{{Key: "a", Value: []byte("1")}, {Key: "b"}}},
		{Bucket: notes, After: "b", Keys: []*pb.StoredKey{{Key: "c", Value: []byte("333")}}, Last: true},
		{Bucket: &pb.Bucket{ProviderId: "kv", Name: "other"}, Keys: []*pb.StoredKey{{Key: "z"}}, Last: true},
	}
)

// files returns a file of each format.
func files(t testing.TB) (old, full []byte) {
	t.Helper()
	var one, two bytes.Buffer
	w, err := NewWriter(&two, metadata)
	errs := []error{err, WriteMetadata(&one, metadata)}
	for _, r := range ranges {
		errs = append(errs, w.Keys(r))
	}
	errs = append(errs, w.Database("sql", "empty", "", 0), w.Database("sql", "shop", "store", 6))
	for _, piece := range []string{"SQL", "", "ite"} {
		_, err := w.Write([]byte(piece))
		errs = append(errs, err)
	}
	if err := errors.Join(append(errs, w.End())...); err != nil {
		t.Fatal(err)
	}
	return one.Bytes(), two.Bytes()
}

func open(raw []byte) (*File, error) { return Open(bytes.NewReader(raw), int64(len(raw))) }

func TestFilesContainWhatWasWritten(t *testing.T) {
	old, full := files(t)
	if f, err := open(old); err != nil || !f.MetadataOnly || !proto.Equal(f.Snapshot, metadata) {
		t.Errorf("format 1: %+v, %v", f, err)
	}
	f, err := open(full)
	if err != nil || f.MetadataOnly || !proto.Equal(f.Snapshot, metadata) || len(f.Buckets) != 2 || len(f.Databases) != 2 {
		t.Fatalf("format 2: %+v, %v", f, err)
	}
	if b := f.Buckets[0]; b.GetName() != "notes" || b.Keys != 3 || b.Bytes != 7 {
		t.Errorf("the first bucket is %+v", b)
	}
	for range 2 { // a restore reads again after a failure
		var read []*pb.KeyRange
		for _, b := range f.Buckets {
			for r, err := range b.Ranges() {
				if read = append(read, r); err != nil {
					t.Fatal(err)
				}
			}
		}
		if !slices.EqualFunc(read, ranges, func(a, b *pb.KeyRange) bool { return proto.Equal(a, b) }) {
			t.Errorf("the keys are %v", read)
		}
		var content []byte
		for piece, err := range f.Databases[1].Content() {
			if content = append(content, piece...); err != nil {
				t.Fatal(err)
			}
		}
		if string(content) != "SQLite" {
			t.Errorf("the database is %q", content)
		}
	}
}

func TestEveryCutAndEveryChangedBitIsNoticed(t *testing.T) {
	old, full := files(t)
	for format, good := range [][]byte{old, full} {
		if _, err := open(append(bytes.Clone(good), 0)); err == nil {
			t.Errorf("format %d: another byte was not noticed", format+1)
		}
		for at := range good {
			if _, err := open(good[:at]); err == nil {
				t.Errorf("format %d: a cut at byte %d was not noticed", format+1, at)
			}
			for bit := range 8 {
				bad := bytes.Clone(good)
				bad[at] ^= 1 << bit
				if _, err := open(bad); err == nil {
					t.Errorf("format %d: a change of bit %d in byte %d was not noticed", format+1, bit, at)
				}
			}
		}
	}
}

func TestDatabaseIsReadAtAnyPlace(t *testing.T) {
	_, full := files(t)
	f, err := open(full)
	if err != nil {
		t.Fatal(err)
	}
	for n, want := range []string{"", "SQLite"} {
		r, err := f.Databases[n].Reader()
		if err == nil {
			err = iotest.TestReader(r, []byte(want))
		}
		if err != nil {
			t.Errorf("%q: %v", want, err)
		}
	}
}

func TestMetadataIsReadWithoutTheRest(t *testing.T) {
	old, full := files(t)
	for format, raw := range [][]byte{old, full[:len(full)-1]} {
		if s, err := ReadMetadata(iotest.OneByteReader(bytes.NewReader(raw))); err != nil || !proto.Equal(s, metadata) {
			t.Errorf("format %d: %v, %v", format+1, s, err)
		}
		if _, err := ReadMetadata(bytes.NewReader(raw[:30])); err == nil {
			t.Errorf("format %d: a cut was not noticed", format+1)
		}
	}
}

func TestMissingPartIsNoticed(t *testing.T) {
	_, full := files(t)
	f, err := open(full)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := open(slices.Concat(full[:f.Buckets[0].start.at], full[f.Buckets[1].start.at:])); err == nil {
		t.Error("a missing bucket was not noticed")
	}
}

func TestChangeAfterOpenIsNoticed(t *testing.T) {
	_, full := files(t)
	f, err := open(full)
	if err != nil {
		t.Fatal(err)
	}
	full[bytes.Index(full, []byte("ite"))] = 'I'
	for _, failed := range f.Databases[1].Content() {
		err = errors.Join(err, failed)
	}
	if err == nil {
		t.Error("the changed database was read")
	}
}

func TestOtherFilesAreExplained(t *testing.T) {
	for content, want := range map[string]string{
		"":                         "it is empty",
		"\x1f\x8b\x08":             "gunzip",
		"wasmatrix-snapshot-3\n..": `format "3", which needs a later version`,
		"SQLite format 3\x00":      "was not written by",
	} {
		if _, err := open([]byte(content)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
	}
}

func FuzzOpen(f *testing.F) {
	old, full := files(f)
	f.Add(old)
	f.Add(full)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if file, err := open(raw); err == nil && file.Snapshot == nil {
			t.Error("a file without metadata was accepted")
		}
	})
}
