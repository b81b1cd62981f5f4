package cli

import (
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/capability"
)

// The help once omitted the types sql and tcp.
func TestHelpOfGrantNamesEveryPermission(t *testing.T) {
	help := commands()["capability grant"].Description
	for _, providerType := range capability.Types() {
		_, rest, _ := strings.Cut(help, "\n    "+providerType+" ")
		line, _, _ := strings.Cut(rest, "\n")
		for _, permission := range capability.Permissions(providerType) {
			if !strings.Contains(line, permission) {
				t.Errorf("the line for %s lacks %s: %q", providerType, permission, line)
			}
		}
	}
}
