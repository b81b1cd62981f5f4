package disk

import (
	"math"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestVolumesGetTheRoomOfMostVoters(t *testing.T) {
	roomy := &pb.DiskBudget{Reserve: 100, Free: 300, History: 20}
	short, full := &pb.DiskBudget{Reserve: 100, Free: 70}, &pb.DiskBudget{Reserve: 10, History: 50}
	for n, c := range []struct {
		reports     []*pb.DiskBudget
		rows, blobs int64
	}{
		{[]*pb.DiskBudget{full, roomy, nil}, 270, 220},
		{[]*pb.DiskBudget{roomy, full, short}, 20, 0},
		{[]*pb.DiskBudget{roomy, full}, 0, 0},
		{[]*pb.DiskBudget{nil}, math.MaxInt64, math.MaxInt64},
	} {
		if rows, blobs := ForVolumes(c.reports, 2); rows != c.rows || blobs != c.blobs {
			t.Errorf("%d: got %d and %d, want %d and %d", n, rows, blobs, c.rows, c.blobs)
		}
	}
}
