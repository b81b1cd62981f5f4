package database

import (
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestRollbackIsAdvisedOnlyIfTheCodeStays(t *testing.T) {
	for _, withCode := range []bool{false, true} {
		got := strings.Join(Effects(&pb.DatabaseSummary{Migrations: []string{"2.sql"}}, nil, withCode), "; ")
		if !strings.Contains(got, "2.sql") || strings.Contains(got, "roll back") == withCode {
			t.Errorf("with the code: %v; got %q", withCode, got)
		}
	}
}
