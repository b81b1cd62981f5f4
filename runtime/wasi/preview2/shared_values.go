package preview2

import "github.com/wasmatrix/wasmatrix/runtime/component/abi"

// The cases of options and results.
const (
	none, some = 0, 1
	ok, failed = 0, 1
)

// setPairs writes a list of pairs of texts.
func setPairs(to abi.Slot, pairs [][2]string) {
	all := to.SetLen(len(pairs))
	for i, pair := range pairs {
		all.At(i).Field(0).SetText(pair[0])
		all.At(i).Field(1).SetText(pair[1])
	}
}

// maxText is the maximum length of names, keys and paths in bytes. Their own limits are lower, and
// the guest gets an error if it exceeds them.
const maxText = 64 << 10

func setOptional(to abi.Slot, text string, given bool) {
	if !given {
		to.SetCase(none)
		return
	}
	to.SetCase(some).SetText(text)
}

// setEnd writes a result without a value.
func setEnd(to abi.Slot, err error, setError func(abi.Slot, error)) {
	if err != nil {
		setError(to.SetCase(failed), err)
		return
	}
	to.SetCase(ok)
}
