package sqlite

import "strings"

// isForEncryption reports whether SQLCipher or one of its relatives has a pragma with this name.
// Our drivers replace theirs, so a program that sets a key must learn that it gets plain text.
func isForEncryption(pragma string) bool {
	switch strings.TrimPrefix(strings.TrimPrefix(pragma, "hex"), "text") {
	case "key", "rekey", "kdf_iter":
		return true
	}
	return strings.HasPrefix(pragma, "cipher")
}
