package sqlite

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
)

// encryptionOption matches the options with which SQLCipher, its relatives and their drivers take a
// key or choose a cipher.
var encryptionOption = regexp.MustCompile(`(?i)^(_|_pragma_)?((hex|text)?(re)?key|cipher\w*|kdf_iter)$`)

// refuseEncryption returns an error if a program expects its database to be encrypted. A stand-in
// also replaces forks that encrypt, and must not store their data as plain text.
func refuseEncryption(options url.Values) error {
	for _, option := range slices.Sorted(maps.Keys(options)) {
		if encryptionOption.MatchString(option) && slices.ContainsFunc(options[option], func(v string) bool { return v != "" }) {
			return fmt.Errorf("replicated databases lack encryption, so they don't have the option %s; "+
				"encrypt the disks of the nodes instead, and remove it", option)
		}
	}
	return nil
}
