package store

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestPagesOfADirectoryHaveEachNameInOrder(t *testing.T) {
	var got, want []string
	dir := t.TempDir()
	for n := range 40 {
		want = append(want, fmt.Sprint(n*7%40))
		if err := os.WriteFile(filepath.Join(dir, want[n]), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for after, more := "", true; more; {
		p, err := readDir(dir, after, 4)
		if err != nil || len(p.objects) > 4 {
			t.Fatalf("got %v, %v", p, err)
		}
		for _, o := range p.objects {
			got = append(got, o.Name)
		}
		after, more = p.last, p.last != ""
	}
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}
