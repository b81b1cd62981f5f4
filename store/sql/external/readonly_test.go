package external

import (
	"testing"
)

func TestReaderMayOnlyQueryAndControlItsTransaction(t *testing.T) {
	for text, allowed := range map[string]bool{
		"SELECT 1": true, "(SELECT 1)": true, "BEGIN": true, "ROLLBACK TO a": true,
		"DELETE FROM t": false, "LOCK TABLE t": false, "COMMIT PREPARED 'a'": false,
	} {
		_, _, inPostgres := classify(text, postgresControl)
		_, _, inMySQL := classify(text, mysqlControl)
		if (inPostgres == nil) != allowed || (inMySQL == nil) != allowed {
			t.Errorf("%s: got %v and %v", text, inPostgres, inMySQL)
		}
	}
}
