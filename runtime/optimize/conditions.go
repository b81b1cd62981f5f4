package optimize

// opposite has the comparison of integers that is true if another one is false. Floats have none,
// because of NaN.
var opposite = func() (table [256]byte) {
	for _, eq := range []byte{0x46, 0x51} { // i32.eq, i64.eq
		// The order is eq, ne, lt_s, lt_u, gt_s, gt_u, le_s, le_u, ge_s, ge_u.
		for n, other := range []byte{1, 0, 8, 9, 6, 7, 4, 5, 2, 3} {
			table[eq+byte(n)] = eq + other
		}
	}
	return table
}()

// simplifyConditions is the pass [Conditions]. wazero branches directly on a comparison, but
// computes a value for each instruction between the two.
func (f *Function) simplifyConditions() bool {
	code := f.Code[:0] // it only shrinks
	for _, i := range f.Code {
		n := len(code)
		switch {
		case n >= 1 && i.Op == opI32Eqz && opposite[code[n-1].Op] != 0:
			code[n-1] = Instruction{Op: opposite[code[n-1].Op]}
		case n >= 2 && i.Op == opI32WrapI64 && code[n-1].Op == opI64ExtendI32 && compares(code[n-2].Op):
			code = code[:n-1]
		default:
			code = append(code, i)
		}
	}
	changed := len(code) < len(f.Code)
	f.Code = code
	return changed
}

// compares reports whether an instruction compares or tests numbers. Its result is an i32.
func compares(op byte) bool { return op >= opI32Eqz && op <= 0x66 }
