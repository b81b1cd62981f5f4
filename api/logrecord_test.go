package api

import (
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestFailedRequestAndItsLinesAreOneGroupWithTheCause(t *testing.T) {
	query := "Error: " + strings.Repeat("column, ", 50) + "end"
	got := FromErrorGroups([]*pb.ErrorGroup{
		{Id: "a", Latest: &pb.LogRecord{RequestId: "1", Text: []byte("Uncaught " + query + "\n    at f\ncaused by Error: full")}},
		{Id: "b", Latest: &pb.LogRecord{RequestId: "1", Text: []byte("GET /"), Detail: &pb.LogDetail{Error: query[:300] + "…"}}},
	})
	if len(got) != 1 || got[0].Message != "GET /: "+query+" caused by Error: full" {
		t.Errorf("got %+v", got)
	}
}
