package snapshot

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"filippo.io/age"
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// KeyFlag returns the flag for [Source.Key].
func KeyFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "backup-key", EnvVars: flags.Env("backup-key"),
		Usage: "the secret `AGEKEY` that decrypts an encrypted snapshot or backup; @FILE reads it from a file",
	}
}

// People save a key with comments, quotes or the whole output of a command, so it is searched for.
var (
	secretKeys = regexp.MustCompile(`(?i)AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]*`)
	publicKeys = regexp.MustCompile(`(?i)\bage1[0-9a-z]+`)
)

// Identities returns the secret keys in a value of --backup-key. Its errors never repeat the value.
func Identities(given string) (all []age.Identity, _ error) {
	text, err := flags.ReadValue(strings.TrimSpace(given))
	if err != nil {
		return nil, fmt.Errorf("--backup-key: %w", err)
	}
	for _, key := range secretKeys.FindAllString(text, -1) {
		one, err := age.ParseIdentities(strings.NewReader(strings.ToUpper(key)))
		if err != nil {
			return nil, errors.New("--backup-key: the key is incomplete or has a typo; copy it again")
		}
		all = append(all, one...)
	}
	switch {
	case len(all) > 0:
		return all, nil
	case strings.TrimSpace(given) == "":
		return nil, fmt.Errorf("it is encrypted; give its key with --backup-key KEY, --backup-key @FILE or %s",
			flags.EnvName("backup-key"))
	case publicKeys.MatchString(text):
		return nil, errors.New("--backup-key is a public key, which only encrypts; give the one that begins with AGE-SECRET-KEY-")
	case isFile(given):
		return nil, errors.New("--backup-key is the name of a file; write @ in front of it")
	}
	return nil, errors.New("--backup-key has no key; want one that begins with AGE-SECRET-KEY-")
}

// deciphered is the content of an encrypted file. Its errors say what those of age mean.
type deciphered struct{ io.ReaderAt }

func (d deciphered) ReadAt(to []byte, at int64) (int, error) {
	n, err := d.ReaderAt.ReadAt(to, at)
	if err != nil && !errors.Is(err, io.EOF) {
		err = rpc.Errorf(rpc.InvalidRequest, "it is damaged or unreadable: %w", err)
	}
	return n, err
}

// newKey is the value of --encrypt that asks for a generated key.
const newKey = "new"

// recipients returns whom the values of --encrypt name, and the secret key if one was generated.
func recipients(values []string) (all []age.Recipient, generated string, _ error) {
	for _, given := range values {
		if given = strings.TrimSpace(given); strings.EqualFold(given, newKey) {
			key, err := age.GenerateX25519Identity() //nolint:staticcheck // older versions of age can't read post-quantum keys
			if err != nil {
				return nil, "", err
			}
			all, generated = append(all, key.Recipient()), key.String()
			continue
		}
		some, err := parseRecipients(given)
		if err != nil {
			return nil, "", err
		}
		all = append(all, some...)
	}
	return all, generated, nil
}

func parseRecipients(given string) (all []age.Recipient, _ error) {
	text, err := flags.ReadValue(given)
	if err != nil {
		return nil, err
	}
	var lines []string
	for line := range strings.Lines(text) {
		// Somebody may have commented a key out. The exception is the comment that age-keygen writes.
		if keys, comment, _ := strings.Cut(line, "#"); strings.HasPrefix(comment, " public key:") {
			lines = append(lines, comment)
		} else {
			lines = append(lines, keys)
		}
	}
	keys := publicKeys.FindAllString(strings.Join(lines, "\n"), -1)
	switch {
	case len(keys) > 0:
		list := strings.NewReader(strings.ToLower(strings.Join(keys, "\n")))
		if all, err = age.ParseRecipients(list); err != nil { //nolint:staticcheck // most people have classic keys
			return nil, errors.New("the public key is incomplete, has a typo, or needs a plugin; copy it again")
		}
		return all, nil
	case secretKeys.MatchString(text):
		return nil, errors.New("that is a secret key; give its public key, which begins with age1")
	case isFile(given):
		return nil, errors.New("that is the name of a file; write @ in front of it to use its public keys")
	}
	return nil, errors.New("want a public key that begins with age1, @FILE with such keys, or " + newKey)
}

func isFile(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
