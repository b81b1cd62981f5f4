package blobstorage

import (
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestHistoryIsATroubleIfItIsLargeOrShort(t *testing.T) {
	for status, want := range map[string]bool{
		"":                                 false,
		"use {history_bytes: 30000000000}": true,
		"use {weekly_bytes: 30000000000}":  true,
		"use {history_bytes: 30000000000} size_bytes: 10000000000":      false,
		"use {weekly_bytes: 30000000000 history_limit_bytes: 1}":        false,
		"use {history_limit_bytes: 1 complete_since {seconds: 900000}}": true,
		"use {history_limit_bytes: 1 complete_since {seconds: 500000}}": false,
	} {
		d := &pb.BlobStorage{}
		if err := prototext.Unmarshal([]byte(status), d); err != nil {
			t.Fatal(err)
		}
		if got := historyTrouble(d, time.Unix(1_000_000, 0)); (got != "") != want {
			t.Errorf("%s: %q", status, got)
		}
	}
}
