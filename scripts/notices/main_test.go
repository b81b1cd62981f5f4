package main

import (
	"bytes"
	"strings"
	"testing"
	"testing/fstest"
)

func TestNoticesCoverModulesAndEmbeddedWorks(t *testing.T) {
	t.Chdir("../..")
	var text strings.Builder
	if err := write(&text); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"\ngithub.com/hashicorp/raft@v", "Mozilla Public License", "Go's runtime", "QuickJS-NG", "Fabrice Bellard",
		"UNICODE LICENSE V3", "patch/wazero", "--- NOTICE.txt", "--- internal/xxhash/LICENSE.txt",
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the notices lack %q", want)
		}
	}
	if strings.Contains(text.String(), "pgregory.net/rapid") {
		t.Error("the notices have a module that only tests use")
	}
}

func TestModuleWithoutALicenseIsAnError(t *testing.T) {
	w := work{"example.test/bare", fstest.MapFS{"notice_response.go": {}}, map[string]bool{".": true}}
	if err := w.describe(new(bytes.Buffer)); err == nil {
		t.Error("got no error")
	}
}
