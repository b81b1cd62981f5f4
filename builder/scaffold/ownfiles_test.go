package scaffold

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestLinksBringNoSecretsInAndNoBuildOut(t *testing.T) {
	top, tree := t.TempDir(), fstest.MapFS{}
	for name, text := range map[string]string{
		"outside/vars": "export A=leak", "shop/.env": "export B=leak", "shop/vars": "export C=own",
		"shop/package.json": `{"scripts": {"build": "tsc"}}`, "shop/web.js": "", "shop/ui/package.json": viteBuild,
		"shop/run.sh":     ". ./a.sh; . ./b.sh; . ./c.sh; exec node web",
		"shop/Dockerfile": uiStage + nodeImage + "COPY --from=ui /ui/dist public/ui\nRUN npm run build\nCMD ./run.sh",
	} {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(top, tree); err != nil {
		t.Fatal(err)
	}
	for link, target := range map[string]string{"a.sh": "../outside/vars", "b.sh": ".env", "c.sh": "vars", "public": "../outside"} {
		if err := os.Symlink(target, filepath.Join(top, "shop", link)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Adopt(filepath.Join(top, "shop"), Choices{}); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(filepath.Join(top, "shop", "wasmatrix.yaml"))
	if strings.Contains(string(text), "leak") || strings.Contains(string(text), "cp -R") {
		t.Errorf("the app file is\n%s", text)
	}
	wantInOrder(t, string(text), `a link leads public/ui out of the project … C: "own"`)
}

func TestInitWritesNoFileThroughALink(t *testing.T) {
	outside := t.TempDir()
	dir := writeProject(t, composeCommon, sources{"Dockerfile": nodeImage + "RUN echo a >keys\nCMD node web"})
	if err := os.Symlink(outside, filepath.Join(dir, writtenDir)); err != nil {
		t.Fatal(err)
	}
	_, err := Adopt(dir, Choices{})
	if written, _ := os.ReadDir(outside); err == nil || len(written) > 0 {
		t.Errorf("init ends with %v, and has written %v", err, written)
	}
}
