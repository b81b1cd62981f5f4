package deploy

import "testing"

func TestAllRemotesOfARepositoryAreOneProjectWithoutPasswords(t *testing.T) {
	for _, remote := range []string{
		"git@example.com:Team/shop.git", "https://example.com/team/shop/", "https://ci:p@ss/word@example.com/team/shop.git",
		"ssh://git@example.com:2222/team/shop", "https://example.com/team/shop?token=secret",
	} {
		if got := repositoryOf(remote); got != "example.com/team/shop" {
			t.Errorf("%s: %s", remote, got)
		}
	}
}
