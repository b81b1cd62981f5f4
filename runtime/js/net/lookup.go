package jsnet

import (
	"context"
	"encoding/hex"
	"net"
	"net/netip"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// lookup returns a promise of the addresses of a host.
func lookup(c *native.Call) (any, error) {
	name := c.Text(0)
	session, err := c.GrantedLater()
	return native.Later(func(ctx context.Context) (any, error) {
		addrs, err := session.Resolve(ctx, name)
		if err != nil {
			return nil, refused(name+":PORT", err)
		}
		texts := make([]string, len(addrs))
		for n, a := range addrs {
			texts[n] = a.Unmap().String()
		}
		return texts, nil
	}), err
}

// records returns a promise of the records of a type and a name.
func records(c *native.Call) (any, error) {
	kind, name := c.Text(0), c.Text(1)
	session, err := c.GrantedLater()
	return native.Later(func(ctx context.Context) (any, error) {
		found, err := session.Records(ctx, net.DefaultResolver, kind, name)
		return found, coded(err)
	}), err
}

// describeAddress returns the usual text for an address, and its 16 bytes in hex. It drops a zone.
func describeAddress(c *native.Call) (any, error) {
	address, err := netip.ParseAddr(c.Text(0))
	bytes := address.As16()
	return []any{address.WithZone("").String(), hex.EncodeToString(bytes[:])}, err
}

// family returns 4 or 6 for an address, and otherwise 0.
func family(c *native.Call) (any, error) {
	switch address, _ := netip.ParseAddr(c.Text(0)); { // an invalid one has no family
	case address.Is4():
		return 4, nil
	case address.Is6():
		return 6, nil
	}
	return 0, nil
}
