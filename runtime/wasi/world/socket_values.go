package world

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"

	"github.com/wasmatrix/wasmatrix/runtime/component/abi"
	"github.com/wasmatrix/wasmatrix/runtime/sockets"
)

// Errors that only WASI has. Their texts are cases of error-code.
var (
	errAccessDenied    = errors.New("access-denied")
	errInvalidArgument = errors.New("invalid-argument")
	errInvalidState    = errors.New("invalid-state")
	errNotInProgress   = errors.New("not-in-progress")
	errAddressInUse    = errors.New("address-in-use")
	errNotBindable     = errors.New("address-not-bindable")
	errRefused         = errors.New(string(sockets.Refused))
	errTooManySockets  = errors.New(string(sockets.TooMany))
	ErrWouldBlock      = errors.New("would-block")
	errResolver        = errors.New("temporary-resolver-failure")
)

func (c Call) socketFailed(err error) { SetSocketError(c.Result().SetCase(abi.Failed), err) }

// SetSocketError writes any of the three types error-code of wasi:sockets. They number their cases
// differently.
func SetSocketError(to abi.Slot, err error) {
	name := err.Error()
	if e, known := errors.AsType[*sockets.Error](err); known {
		name = string(e.Kind)
	}
	find := func(name string) int {
		return slices.IndexFunc(to.Type().Fields, func(f abi.Field) bool { return f.Name == name })
	}
	switch which, other := find(name), find("other"); {
	case which >= 0:
		to.SetCase(which)
	case other >= 0:
		to.SetCase(other).SetCase(abi.Some).SetText(err.Error())
	default:
		to.SetCase(find(string(sockets.Unknown)))
	}
}

// The cases of ip-address-family, ip-address and ip-socket-address.
const ipv4, ipv6 = 0, 1

var broadcast = netip.MustParseAddr("255.255.255.255")

func readSocketAddress(v abi.Value) (family int, at netip.AddrPort) {
	family, v = v.Case()
	var b []byte
	if family == ipv4 {
		for n := range 4 {
			b = append(b, byte(v.Field(1).Field(n).Uint()))
		}
	} else {
		for n := range 8 {
			b = binary.BigEndian.AppendUint16(b, uint16(v.Field(2).Field(n).Uint()))
		}
	}
	addr, _ := netip.AddrFromSlice(b) // it has one of the two lengths
	return family, netip.AddrPortFrom(addr, uint16(v.Field(0).Uint()))
}

func setSocketAddress(to abi.Slot, at netip.AddrPort) {
	to = to.SetCase(familyOf(at.Addr()))
	to.Field(0).SetUint(uint64(at.Port()))
	if at.Addr().Is4() {
		setNumbers(to.Field(1), at.Addr())
		return
	}
	to.Field(1).SetUint(0) // the flow
	setNumbers(to.Field(2), at.Addr())
	to.Field(3).SetUint(0) // the scope
}

// SetIPAddress writes an ip-address.
func SetIPAddress(to abi.Slot, addr netip.Addr) { setNumbers(to.SetCase(familyOf(addr)), addr) }

func familyOf(addr netip.Addr) int {
	if addr.Is4() {
		return ipv4
	}
	return ipv6
}

// setNumbers writes the four or eight numbers of an address.
func setNumbers(to abi.Slot, addr netip.Addr) {
	if addr.Is4() {
		for n, b := range addr.As4() {
			to.Field(n).SetUint(uint64(b))
		}
		return
	}
	b := addr.As16()
	for n := range 8 {
		to.Field(n).SetUint(uint64(binary.BigEndian.Uint16(b[2*n:])))
	}
}
