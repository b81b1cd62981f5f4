//go:build all

package replica

import (
	"crypto/md5"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

// SQLLOGICTEST names a directory with files of SQLite's sqllogictest, which are not part of this
// repository. Each runs on a database with three replicas.
func TestSQLLogicTest(t *testing.T) {
	dir := os.Getenv("SQLLOGICTEST")
	if dir == "" {
		t.Skip("SQLLOGICTEST is not set")
	}
	c := founded(t, 3)
	files, records := 0, 0
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".test" {
			return err
		}
		raw, err := os.ReadFile(path)
		files++
		t.Run(strings.TrimPrefix(path, dir), func(t *testing.T) {
			name := fmt.Sprint("db", files)
			g := c.leader().connect(t, name)
			for record := range strings.SplitSeq(strings.ReplaceAll(string(raw), "\r", ""), "\n\n") {
				lines, applies := logicLines(record)
				if !applies {
					continue
				}
				if lines[0] == "halt" {
					break
				}
				records++
				if problem := g.logic(lines); problem != "" {
					t.Errorf("%s\n%s", problem, record)
				}
			}
			c.converged(name)
		})
		return err
	})
	if err != nil || files == 0 {
		t.Fatalf("%d files: %v", files, err)
	}
	t.Logf("%d statements and queries in %d files", records, files)
}

// logicLines returns a record without comments and conditions, and whether it applies to SQLite.
func logicLines(record string) (lines []string, applies bool) {
	for line := range strings.SplitSeq(strings.TrimSpace(record), "\n") {
		switch words := strings.Fields(line); {
		case len(words) == 0 || line[0] == '#':
		case len(lines) > 0 || words[0] != "skipif" && words[0] != "onlyif":
			lines = append(lines, line)
		case (words[0] == "skipif") == (words[1] == "sqlite"):
			return nil, false
		}
	}
	return lines, len(lines) > 0 && !strings.HasPrefix(lines[0], "hash-threshold")
}

// logic runs a record, and returns what is wrong with its result.
func (g *guest) logic(lines []string) string {
	head := strings.Fields(lines[0])
	end := slices.Index(lines, "----")
	if end < 0 {
		end, lines = len(lines), append(lines, "----")
	}
	r, err := g.try(g.t.Context(), strings.Join(lines[1:end], "\n"))
	// The files expect no rows from a query that fails while it runs.
	wantErr := head[1] == "error" || head[0] == "query" && end == len(lines)-1 && fmt.Sprint(err) == "integer overflow"
	if (err != nil) != wantErr || wantErr && capability.FromError(err).Status != capability.InvalidRequest {
		return fmt.Sprint("got the error ", err)
	}
	if head[0] == "statement" {
		return ""
	}
	var got []string
	for v := range r.Rows.All() {
		got = append(got, logicText(v, head[1][len(got)%len(head[1])]))
	}
	switch {
	case slices.Contains(head, "rowsort"):
		got = slices.Concat(slices.SortedFunc(slices.Chunk(got, len(head[1])), slices.Compare)...)
	case slices.Contains(head, "valuesort"):
		slices.Sort(got)
	}
	want := lines[end+1:]
	if len(want) == 1 && strings.Contains(want[0], "values hashing to") {
		got = []string{fmt.Sprintf("%d values hashing to %x", len(got), md5.Sum([]byte(strings.Join(got, "\n")+"\n")))}
	}
	if !slices.EqualFunc(got, want, sameValue) {
		return fmt.Sprint("got ", got)
	}
	return ""
}

// sameValue compares values. The files have only 16 digits of a real number.
func sameValue(got, want string) bool {
	a, errA := strconv.ParseFloat(got, 64)
	b, errB := strconv.ParseFloat(want, 64)
	return got == want || errA == nil && errB == nil && strings.Contains(want, ".") && math.Abs(a-b) < math.Abs(b)*1e-15
}

var leadingNumber = regexp.MustCompile(`^\s*[-+]?\d+(\.\d*)?`)

// logicText formats a value as text, integer or real, as the files do.
func logicText(v capability.Value, as byte) string {
	switch v.Kind {
	case capability.Null:
		return "NULL"
	case capability.Integer:
		v.Float, v.Bytes = float64(v.Int), strconv.AppendInt(nil, v.Int, 10)
	case capability.Real:
		v.Int, v.Bytes = int64(v.Float), strconv.AppendFloat(nil, v.Float, 'g', 15, 64)
		if v.Float == math.Trunc(v.Float) {
			v.Bytes = fmt.Appendf(nil, "%.1f", v.Float)
		}
	default:
		v.Float, _ = strconv.ParseFloat(strings.TrimSpace(string(leadingNumber.Find(v.Bytes))), 64) // 0 if there is none
		v.Int = int64(v.Float)
	}
	switch {
	case as == 'I':
		return fmt.Sprint(int32(v.Int))
	case as == 'R':
		return fmt.Sprintf("%.3f", v.Float)
	case len(v.Bytes) == 0:
		return "(empty)"
	}
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '@'
		}
		return r
	}, string(v.Bytes))
}
