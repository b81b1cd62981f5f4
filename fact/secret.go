package fact

import (
	"errors"
	"fmt"
	"strings"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// Secrets is what nodes that can give guests secrets list among their capabilities.
const Secrets = "secrets"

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

// TriedSecrets returns the versions of the secrets that an instance was given last, by name.
func TriedSecrets(s *pb.SecretState) map[string]string {
	if s.GetError() != "" {
		return s.GetFailedVersions()
	}
	return s.GetVersions()
}
