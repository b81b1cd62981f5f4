package sqlite

import (
	"strings"
	"testing"
)

// A pool used to ignore these options, and stored plain text.
func TestOptionsForEncryptionAreErrors(t *testing.T) {
	for _, query := range []string{
		"_pragma_key=x'00'", "_key=secret", "_fk=1&key=secret", "_cipher=sqlcipher", "_pragma_cipher_page_size=4096", "HEXKEY=00",
		"_key=&_key=secret",
	} {
		_, err := Driver{}.Open("file:app.db?" + query)
		if err == nil || !strings.Contains(err.Error(), "lack encryption") || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want an error that names encryption, and not the key", query, err)
		}
	}
	if err := refuseEncryption(map[string][]string{"_foreign_keys": {"1"}, "_key": {""}}); err != nil {
		t.Error(err)
	}
}
