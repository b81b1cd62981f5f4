package stream

import (
	"maps"
	"slices"
	"strconv"

	"github.com/wasmatrix/wasmatrix/capability"
)

// The formats of docs/reference/guest-abi.md, which nodes share with the unit tests of guests.

// Describe returns the items of a blob's description.
func Describe(b capability.BlobInfo) []string {
	items := []string{b.Key, strconv.FormatInt(b.Size, 10), b.ETag, b.ContentType, strconv.FormatInt(b.Modified.UnixMilli(), 10)}
	for _, name := range slices.Sorted(maps.Keys(b.Metadata)) {
		items = append(items, name, b.Metadata[name])
	}
	return items
}

// IfAbsent reports whether flags say that a key must not exist. It returns an error for other
// flags.
func IfAbsent(flags uint32) (bool, error) {
	if flags > 1 {
		return false, capability.Errorf(capability.InvalidRequest, "unknown flags %#x: want 0 or 1", flags)
	}
	return flags == 1, nil
}

// PutOptions returns the options for the arguments of blob_put.
func PutOptions(contentType string, metadata []string, ifMatch string, flags uint32) (capability.PutOptions, error) {
	o := capability.PutOptions{ContentType: contentType, Metadata: map[string]string{}, If: capability.BlobCondition{Match: ifMatch}}
	for ; len(metadata) >= 2; metadata = metadata[2:] {
		o.Metadata[metadata[0]] = metadata[1]
	}
	absent, err := IfAbsent(flags)
	if absent {
		o.If.NoneMatch = capability.AnyETag
	}
	return o, err
}
