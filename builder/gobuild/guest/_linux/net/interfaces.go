package net

// wasmatrixAddress exists only within the process. It is random, because replicas derive unique
// identifiers from it, and private, because some of those libraries accept no other.
var wasmatrixAddress = IP{172, 29, byte(randIntn(256)), byte(1 + randIntn(254))}

// interfaceTable describes the interfaces of a container. Without UDP, none has multicast.
func interfaceTable(index int) (all []Interface, _ error) {
	if index == 0 || index == 1 {
		all = append(all, Interface{Index: 1, MTU: 65536, Name: "lo", Flags: FlagUp | FlagLoopback | FlagRunning})
	}
	if index == 0 || index == 2 {
		hardware := append(HardwareAddr{0x02, 0x42}, wasmatrixAddress...)
		all = append(all, Interface{Index: 2, MTU: 1500, Name: "eth0", HardwareAddr: hardware, Flags: FlagUp | FlagRunning})
	}
	return all, nil
}

// interfaceAddrTable gives eth0 no subnet, because programs may trust the clients in their own.
func interfaceAddrTable(of *Interface) (all []Addr, _ error) {
	if of == nil || of.Index == 1 {
		all = append(all, &IPNet{IP: IPv4(127, 0, 0, 1), Mask: CIDRMask(8, 32)})
	}
	if of == nil || of.Index == 2 {
		all = append(all, &IPNet{IP: wasmatrixAddress.To16(), Mask: CIDRMask(32, 32)})
	}
	return all, nil
}
