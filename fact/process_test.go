package fact

import (
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestProcessesOfAnAppAgreeOnItsDatabaseFile(t *testing.T) {
	step, web, pool := &pb.InstanceSpec{Process: true}, &pb.InstanceSpec{Process: true, DatabaseFile: "/a.db"}, &pb.InstanceSpec{}
	all := []*pb.Component{{Spec: step}, {Spec: web}, {Spec: pool}}
	if err := ShareDatabaseFile(all); err != nil || step.GetDatabaseFile() != "/a.db" || pool.GetDatabaseFile() != "" {
		t.Errorf("got %v: %v", all, err)
	}
	step.DatabaseFile = "/b.db"
	if ShareDatabaseFile(all) == nil {
		t.Error("an app has two databases of its own")
	}
	for file, valid := range map[string]bool{"/a.db": true, "a.db": false, "/": false, "/tmp/a.db": false} {
		web.DatabaseFile, pool.DatabaseFile = file, file
		if err := validateProcess(web); (err == nil) != valid || validateProcess(pool) == nil {
			t.Errorf("%s: %v for a process, and %v for a pool", file, err, validateProcess(pool))
		}
	}
}
