package sqlitedriver_test

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/internal/sqlitedriver"
	"github.com/wasmatrix/wasmatrix/store/sql/sqltest"
)

// answersFile has a row for each statement, and a column for each real driver.
const answersFile = "testdata/answers.tsv"

// allowed matches the differences that we accept, by their reason.
var allowed = map[string]string{
	"a commit waits for other voters, and for jobs in the same database": `busy_timeout`,
	"each commit is synced": `synchronous|WAL_SYNCHRONOUS`,
	"a cache of 16 MB for each connection would fill small hosts": `better_sqlite3.*(cache_size|CACHE_SIZE)`,
	"we lack it, and the error names it": `(median|fts4|dbstat).* gives error|` +
		`we lack ENABLE_(FTS[34]|DBSTAT|DBPAGE|GEOPOLY|PERCENTILE|OFFSET_SQL)`,
	"we have it for all drivers": `(REGEXP|soundex|floor|fts5|rtree).* instead of error|ncruces.*r_rowid|used.* 1 instead of 0|` +
		`we have (SOUNDEX|ENABLE_(FTS5|RTREE|MATH_FUNCTIONS|STAT4|COLUMN_METADATA)|.*URI|STRICT_SUBTYPE|MAX_SCHEMA)|OMIT_TCL_VARIABLE`,
	"it comes with text in double quotes, as in earlier versions": `LIMIT 1 gives done|we have ENABLE_UPDATE_DELETE_LIMIT`,
	"Node.js sets these two when it opens a database":             `node_sqlite.*we have (DQS=0|DEFAULT_FOREIGN_KEYS)`,
	"it concerns the functions in C, or the platform": `COMPILER|INTRINSIC|THREAD|MUTEX|MMAP|MEMSTATUS|MEMORY_MANAGEMENT|HAVE_|` +
		`API_ARMOR|ATOMIC_WRITE|PREUPDATE|SETLK|RBU|SESSION|SNAPSHOT|UNLOCK_NOTIFY|` +
		`OMIT_(AUTOINIT|COMPLETE|DEPRECATED|DESERIALIZE|GET_TABLE|LOAD_EXTENSION|PROGRESS_CALLBACK|SHARED_CACHE)`,
}

func isAllowed(difference string) bool {
	for _, pattern := range allowed {
		if regexp.MustCompile(pattern).MatchString(difference) {
			return true
		}
	}
	return false
}

func TestConnectionsAnswerAsThoseOfTheRealDrivers(t *testing.T) {
	t.Parallel()
	rows, databases := readAnswers(t), sqltest.Open(t)
	for column, driver := range rows[0][1:] {
		// Drivers in JavaScript begin with the settings, and those in Go with a statement.
		for way, state := range map[string]*capability.SQLState{"state": {Settings: sqlitedriver.Settings(driver)}, "pragma": {}} {
			conn := databases.Connect(driver+"-"+way, true)
			if way == "pragma" {
				ask(t, conn, state, "PRAGMA "+sqlitedriver.PragmaPrefix+driver)
			}
			for _, row := range rows[1:] {
				for _, difference := range differences(row[0], ask(t, conn, state, row[0]), row[column+1]) {
					if !isAllowed(driver + ": " + difference) {
						t.Errorf("%s, by its %s: %s", driver, way, difference)
					}
				}
			}
			conn.Close()
		}
	}
}

func differences(question, ours, theirs string) (all []string) {
	if !strings.Contains(question, "pragma_compile_options") {
		if ours != theirs {
			all = append(all, question+" gives "+ours+" instead of "+theirs)
		}
		return all
	}
	ourOptions, theirOptions := strings.Split(ours, ","), strings.Split(theirs, ",")
	for _, option := range slices.Concat(ourOptions, theirOptions) {
		if !slices.Contains(ourOptions, option) {
			all = append(all, "we lack "+option)
		} else if !slices.Contains(theirOptions, option) {
			all = append(all, "we have "+option)
		}
	}
	return all
}

// ask returns the first value of a result, as the programs in testdata print it.
func ask(t *testing.T, conn capability.SQLConn, state *capability.SQLState, text string) string {
	t.Helper()
	result, err := conn.Run(t.Context(), capability.Statement{Text: text, State: state})
	first, _, hasRows := result.Rows.Next()
	switch {
	case err != nil:
		return "error"
	case !hasRows:
		return "done"
	case first.Kind == capability.Integer:
		return strconv.FormatInt(first.Int, 10)
	case first.Kind == capability.Real:
		return strconv.FormatFloat(first.Float, 'g', -1, 64)
	}
	return string(first.Bytes)
}

func readAnswers(t *testing.T) (rows [][]string) {
	t.Helper()
	text, err := os.ReadFile(answersFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		rows = append(rows, strings.Split(strings.TrimSuffix(line, "\n"), "\t"))
	}
	return rows
}
