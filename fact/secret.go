package fact

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

const (
	// MaxSecretBytes limits the value of a secret.
	MaxSecretBytes = 64 << 10
	// MaxSecrets limits the variables with secrets of one instance.
	MaxSecrets = 64
	// MaxVariable limits the name of such a variable in bytes.
	MaxVariable = 256
)

// errSecretName doesn't quote the name: it may be a value that was typed in the wrong place.
var errSecretName = errors.New("the name of a secret must be 1 to 64 letters, digits, dots, dashes or underscores, " +
	"with a letter or digit at both ends")

// ValidateSecret returns an error for the user if a secret is invalid. It never contains the value.
func ValidateSecret(name, value string) error {
	switch {
	case !namePattern.MatchString(name):
		return errSecretName
	case value == "":
		return fmt.Errorf("the value of secret %s is empty", name)
	case len(value) > MaxSecretBytes:
		return fmt.Errorf("the value of secret %s is longer than %d KiB", name, MaxSecretBytes>>10)
	case strings.ContainsRune(value, 0):
		return fmt.Errorf("the value of secret %s has a zero byte, which no environment variable can have: encode it with base64", name)
	}
	return nil
}

func validateSecrets(s *pb.InstanceSpec) error {
	if n := len(s.GetSecrets()); n > MaxSecrets {
		return fmt.Errorf("%d variables with secrets: at most %d", n, MaxSecrets)
	}
	for variable, name := range s.GetSecrets() {
		switch _, twice := s.GetEnv()[variable]; {
		case variable == "" || len(variable) > MaxVariable || strings.ContainsAny(variable, "=\x00"):
			return fmt.Errorf("variable %q for a secret: want 1 to %d bytes, without = and zero bytes", variable, MaxVariable)
		case twice:
			return fmt.Errorf("variable %s is set by both --env and --secret: remove one", variable)
		case !namePattern.MatchString(name):
			return fmt.Errorf("variable %s: %w", variable, errSecretName)
		}
	}
	return nil
}

// SecretsOf returns the sorted names of the secrets that the instances of a spec need.
func SecretsOf(s *pb.InstanceSpec) []string {
	if len(s.GetSecrets()) == 0 && s.GetBasicAuth() == "" {
		return nil
	}
	names := slices.Collect(maps.Values(s.GetSecrets()))
	if s.GetBasicAuth() != "" {
		names = append(names, s.GetBasicAuth())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// MissingSecrets returns an error for the user that names all secrets that some specs need, and
// that don't exist. It doesn't repeat a name that looks like the value of a secret.
func MissingSecrets(specs []*pb.InstanceSpec, exists func(name string) bool) error {
	var users, names, mistakes []string
	for _, s := range specs {
		for _, name := range slices.DeleteFunc(SecretsOf(s), exists) {
			if mayBeValue(name) {
				mistakes = append(mistakes, fmt.Sprintf("the secret for %s of %s doesn't exist; give the name of a secret there, "+
					"and store its value with `wasmatrix secret set NAME`", useOf(s, name), s.GetName()))
			} else {
				users, names = append(users, s.GetName()), append(names, name)
			}
		}
	}
	slices.Sort(names)
	who, needs := strings.Join(slices.Compact(users), ", "), "needs"
	if strings.Contains(who, ",") {
		needs = "need"
	}
	switch names = slices.Compact(names); {
	case len(names) == 1:
		mistakes = append(mistakes, fmt.Sprintf("%s %s the secret %s, which doesn't exist: run `wasmatrix secret set %[3]s`",
			who, needs, names[0]))
	case len(names) > 1:
		mistakes = append(mistakes, fmt.Sprintf("%s %s the secrets %s, which don't exist: run `wasmatrix secret set NAME` for each, "+
			"or `wasmatrix secret import FILE`", who, needs, strings.Join(names, ", ")))
	case len(mistakes) == 0:
		return nil
	}
	return errors.New(strings.Join(mistakes, "; "))
}

// randomWord matches what keys and passwords have, and names lack: digits between letters, many
// digits, capitals at random, or a very long word.
var randomWord = regexp.MustCompile(
	`[A-Za-z]\d+[A-Za-z]+\d|[A-Za-z]\d{3}|\d{5}|[a-z][A-Z]{2}[a-z]|[a-z][A-Z][a-z]?[A-Z][a-z]|[a-z]{4}\d[a-z]{2}|[A-Za-z]{21}`)

func mayBeValue(name string) bool { return randomWord.MatchString(name) }

// useOf returns the variable or the flag for which a spec names a secret.
func useOf(s *pb.InstanceSpec, name string) string {
	for _, variable := range slices.Sorted(maps.Keys(s.GetSecrets())) {
		if s.GetSecrets()[variable] == name {
			return variable
		}
	}
	return "--basic-auth"
}

// TriedSecrets returns the versions of the secrets that an instance was given last, by name.
func TriedSecrets(s *pb.SecretState) map[string]string {
	if s.GetError() != "" {
		return s.GetFailedVersions()
	}
	return s.GetVersions()
}
