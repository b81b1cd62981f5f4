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

func TestMostTellingMarkDecidesWhetherProjectsAreOne(t *testing.T) {
	for _, c := range []struct {
		was, is string
		want    bool
	}{
		{"id a\nrepository x\ndirectory /a", "id a\nrepository fork\ndirectory /b", true},
		{"id a\nrepository x\ndirectory /a", "id b\nrepository x\ndirectory /a", false},
		{"repository x\ndirectory /a", "id a\nrepository x\ndirectory /b", true},
		{"repository x\ncommit 1\ndirectory /build", "repository y\ncommit 1\ndirectory /build", false},
		{"commit 1\ndirectory /a", "repository x\ncommit 1\ndirectory /b", true},
		{"commit 1\ndirectory /a", "commit 2\ndirectory /a", true},
		{"directory /a/server", "directory /b/server", false},
		{"directory /a/server", "image x", false},
		{"image x", "image y", false},
		{"image x", "image x", true},
		{"", "image x", false},
		// Releases of data format 7 have one mark.
		{"directory server", "id a\ndirectory /a/server", true},
		{"directory server", "directory /a/api", false},
		{"directory server", "repository x\ndirectory /b/server", false},
		{"repository x", "repository x\ncommit 1\ndirectory /a", true},
	} {
		if got := parseProject(c.is).continues(parseProject(c.was)); got != c.want {
			t.Errorf("%q after %q: got %t", c.is, c.was, got)
		}
	}
}
