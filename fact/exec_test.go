package fact

import (
	"fmt"
	"strings"
	"testing"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// A clone or a preview didn't find the record of an unfinished step.
func TestStepHasOneNameInEveryAppAndInExec(t *testing.T) {
	for _, component := range []string{"setup", strings.Repeat("c", 31)} {
		want := StepName(&pb.InstanceSpec{Name: ComponentName("shop", component)})
		name := ComponentName(strings.Repeat("a", 31), component)
		for _, s := range []*pb.InstanceSpec{{Name: name}, {Name: fmt.Sprintf("%.59s.exec", name), Exec: true}} {
			if got := StepName(s); got != want {
				t.Errorf("%s has the name %q, want %q", s.GetName(), got, want)
			}
		}
	}
}
