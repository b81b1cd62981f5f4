package capability

import "testing"

func TestGuestCannotEscapeQuotasWithTheNameOfAVolume(t *testing.T) {
	process, operator := &Caller{Name: "shop.web", App: "shop", Process: true}, &Caller{Name: Operator}
	for n, c := range []struct {
		call Call
		name string
		want bool
	}{
		{Call{process, process.DiskGrants()[0]}, "shop.web.volume", true},
		{Call{process, process.DiskGrants()[1]}, "shop.web.volume", true},
		{Call{process, process.DiskGrants()[0]}, "shop.catalog", false},
		{Call{process, AllBlobs(TypeBlob)}, "shop.web.volume", false},
		{Call{process, AllBlobs(TypeBlob)}, "shop.other.volume", false},
		{Call{operator, AllBlobs(TypeBlob)}, "shop.web.volume", true},
		{Call{operator, AllBlobs("other")}, "shop.web.volume", false},
		{Call{operator, AllBlobs(TypeBlob)}, "shop", false},
	} {
		if got := c.call.KeepsVolume(c.name); got != c.want {
			t.Errorf("%d: got %t for %s", n, got, c.name)
		}
	}
}
