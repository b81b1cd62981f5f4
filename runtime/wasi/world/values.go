package world

import "github.com/wasmatrix/wasmatrix/runtime/component/abi"

// SetPairs writes a list of pairs of texts.
func SetPairs(to abi.Slot, pairs [][2]string) {
	all := to.SetLen(len(pairs))
	for i, pair := range pairs {
		all.At(i).Field(0).SetText(pair[0])
		all.At(i).Field(1).SetText(pair[1])
	}
}

// MaxText is the maximum length of names, keys and paths in bytes. Their own limits are lower, and
// the guest gets an error if it exceeds them.
const MaxText = 64 << 10

// SetOptional writes an option with a text.
func SetOptional(to abi.Slot, text string, given bool) {
	if !given {
		to.SetCase(abi.None)
		return
	}
	to.SetCase(abi.Some).SetText(text)
}

// SetEnd writes a result without a value.
func SetEnd(to abi.Slot, err error, setError func(abi.Slot, error)) {
	if err != nil {
		setError(to.SetCase(abi.Failed), err)
		return
	}
	to.SetCase(abi.OK)
}
