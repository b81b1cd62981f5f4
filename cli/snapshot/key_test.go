package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/wasmatrix/wasmatrix/backup/snapshotfile"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func generateKey(t *testing.T) (key *age.X25519Identity, file string) {
	t.Helper()
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // as --encrypt new does
	if err != nil {
		t.Fatal(err)
	}
	return key, fileWith(t, fmt.Appendf(nil, "\ufeff# created: today\r\n# public key: %s\r\n%s\r\n", key.Recipient(), key))
}

func fileWith(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSecretKeysAreFoundOrExplained(t *testing.T) {
	key, file := generateKey(t)
	secret := key.String()
	for _, given := range []string{secret, strings.ToLower(secret), " '" + secret + "'\n", "@" + file} {
		if all, err := Identities(given); err != nil || len(all) != 1 || fmt.Sprint(all[0]) != secret {
			t.Errorf("%q: %v, %v", given, all, err)
		}
	}
	for given, want := range map[string]string{
		"": "give its key", secret[:40]: "incomplete", key.Recipient().String(): "is a public key", file: "write @",
		"hunter2": "has no key",
	} {
		_, err := Identities(given)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret[:40]) {
			t.Errorf("%q: %v, want %q", given, err, want)
		}
	}
}

func TestPublicKeysAreFoundOrExplained(t *testing.T) {
	key, file := generateKey(t)
	retired, _ := generateKey(t)
	public := key.Recipient().String()
	list := fileWith(t, fmt.Appendf(nil, "# %s\n%s # mia\n", retired.Recipient(), public))
	for _, given := range []string{public, strings.ToUpper(public), `"` + public + `"`, "@" + file, "@" + list} {
		if all, generated, err := recipients([]string{given}); err != nil || fmt.Sprint(all) != "["+public+"]" || generated != "" {
			t.Errorf("%q: %v, %v", given, all, err)
		}
	}
	for given, want := range map[string]string{
		"": "want a public key", public[:40]: "incomplete", key.String(): "is a secret key", file: "write @",
	} {
		if _, _, err := recipients([]string{given}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", given, err, want)
		}
	}
}

// encryptedFile returns a snapshot that has the database sql/shop, and lacks sql/bank.
func encryptedFile(t *testing.T, key *age.X25519Identity, shop []byte) []byte {
	t.Helper()
	var file bytes.Buffer
	encrypted, err := age.Encrypt(&file, key.Recipient())
	if err != nil {
		t.Fatal(err)
	}
	w, err := snapshotfile.NewWriter(encrypted, &pb.Snapshot{})
	if err == nil {
		err = errors.Join(w.Omit("database sql/bank", "bad disk"), w.Database("sql", "shop", "", uint64(len(shop))))
	}
	if err == nil {
		_, err = w.Write(shop)
	}
	if err != nil || errors.Join(w.End(), encrypted.Close()) != nil {
		t.Fatal("could not write the file: ", err)
	}
	return file.Bytes()
}

func TestOneDatabaseIsReadFromAnEncryptedFile(t *testing.T) {
	key, _ := generateKey(t)
	shop := bytes.Repeat([]byte("rows "), 40_000)
	good := encryptedFile(t, key, shop)
	read := func(file []byte, name string) ([]byte, error) {
		d, err := OpenDatabase(t.Context(), Source{Name: fileWith(t, file), Key: key.String()}, "sql", name)
		if err != nil {
			return nil, err
		}
		defer d.Close()
		return io.ReadAll(d)
	}
	var text bytes.Buffer
	armored := armor.NewWriter(&text)
	if _, err := armored.Write(good); err != nil || armored.Close() != nil {
		t.Fatal("could not write the file as text: ", err)
	}
	for _, file := range [][]byte{good, text.Bytes()} {
		if got, err := read(file, "shop"); err != nil || !bytes.Equal(got, shop) {
			t.Errorf("%.30q: %d bytes, %v", file, len(got), err)
		}
	}
	changed := bytes.Clone(good)
	changed[len(good)/2] ^= 1
	for _, one := range []struct {
		file       []byte
		name, want string
	}{
		{good, "blog", "it has sql/shop"},
		{good, "bank", "could not be saved: bad disk"},
		{changed, "shop", "it is damaged"},
		{good[:len(good)-1], "shop", "truncated"},
	} {
		if _, err := read(one.file, one.name); err == nil || !strings.Contains(err.Error(), one.want) {
			t.Errorf("%v, want %q", err, one.want)
		}
	}
}
