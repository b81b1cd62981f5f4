package deploy

import (
	"fmt"
	"testing"

	"github.com/wasmatrix/wasmatrix/appfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func TestSubjectsArePrivateUnlessThatCutsSomebodyOff(t *testing.T) {
	shared := &pb.InstanceSpec{OnMessage: "paid"}
	for _, c := range []struct {
		deployed *pb.InstanceSpec
		stated   *bool
		subject  string
		want     string
	}{
		{nil, nil, "paid", "true"},
		{nil, new(false), "paid", "false"},
		{nil, new(true), "", "true"},
		{&pb.InstanceSpec{}, nil, "", "false"},
		{&pb.InstanceSpec{}, nil, "paid", "true"},
		{&pb.InstanceSpec{OnMessage: "paid", PrivateSubjects: true}, nil, "paid", "true"},
		{&pb.InstanceSpec{OnMessage: "wasmatrix.events.>"}, nil, "wasmatrix.events.>", "false"},
		{shared, nil, "paid", "refused"},
		{shared, new(true), "paid", "true"},
		{shared, new(false), "paid", "false"},
	} {
		r := Resolved{
			source:     &Source{File: &appfile.File{App: "shop", PrivateSubjects: c.stated}},
			Components: []*pb.Component{{Spec: &pb.InstanceSpec{}}, {Spec: &pb.InstanceSpec{OnMessage: c.subject}}},
			apps:       []*pb.App{{Name: "shop", Components: []*pb.Component{{Spec: c.deployed}}}},
		}
		got := "refused"
		if r.scopeSubjects() == nil {
			got = fmt.Sprint(r.Components[0].GetSpec().GetPrivateSubjects())
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
