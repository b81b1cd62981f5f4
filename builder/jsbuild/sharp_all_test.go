//go:build all

package jsbuild_test

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wasmatrix/wasmatrix/builder/jsbuild"
)

var (
	sharpSeed  = flag.Int("sharp.seed", 1, "the seed of the drawn pictures and pipelines")
	sharpCases = flag.Int("sharp.cases", 300, "the number of drawn pipelines")
)

// withSharp returns a project that has a real version of sharp, and some further files.
func withSharp(t *testing.T, version, entry string, all files) jsbuild.Options {
	t.Helper()
	installed := filepath.Join("../../bin/.tools", "sharp-"+version, "node_modules")
	if _, err := os.Stat(installed); err != nil {
		t.Skip("it needs the package sharp, which scripts/setup.sh installs")
	}
	o := asProject(t, entry, all)
	must(t, os.CopyFS(filepath.Join(o.Dir, "node_modules"), os.DirFS(installed)))
	must(t, fs.WalkDir(os.DirFS(o.Dir), "node_modules", func(name string, _ fs.DirEntry, err error) error {
		if filepath.Ext(name) == ".mjs" {
			all[name] = "" // so that it is translated
		}
		return err
	}))
	return o
}

func runNode(t *testing.T, dir, input string, args ...string) string {
	t.Helper()
	node := exec.CommandContext(t.Context(), "node", args...)
	node.Dir, node.Stdin, node.Stderr = dir, strings.NewReader(input), t.Output()
	output, err := node.Output()
	must(t, err)
	return string(output)
}

// judgeSharp lets a function write cases.json, runs the cases on a node, and returns how the
// results differ from those of the real package.
func judgeSharp(t *testing.T, writeCases func(dir string)) string {
	t.Helper()
	all := files{}
	for _, name := range []string{"draw.js", "run.js", "judge.js"} {
		all[name] = readFile(t, "testdata/sharp", name)
	}
	o := withSharp(t, "0.35", "run.js", all)
	writeCases(o.Dir)
	results := projectOutput(t, o, all)
	if !strings.HasPrefix(results, "{") {
		t.Fatalf("%.2000s", results)
	}
	return runNode(t, o.Dir, results, "judge.js")
}

func TestDrawnPicturesAreAsInTheRealSharp(t *testing.T) {
	t.Parallel()
	differences := judgeSharp(t, func(dir string) {
		runNode(t, dir, "", "draw.js", fmt.Sprint(*sharpSeed), fmt.Sprint(*sharpCases))
	})
	if differences != "" {
		t.Errorf("with the seed %d:\n%s", *sharpSeed, differences)
	}
}

// usesSharp prints what a program sees of each method, of files and of refusals.
const usesSharp = `
	const size = ({ info }) => info.format + info.width + 'x' + info.height;
	const why = (error) => error.message.replace(/.* support /, 'no ');
	const red = () => sharp({ create: { width: 60, height: 40, channels: 3, background: 'red' } });
	async function main() {
		const photo = await red().withMetadata({ orientation: 6 }).jpeg().toBuffer();
		const result = (picture) => picture.toBuffer({ resolveWithObject: true }).then(size, why);
		const reused = sharp(photo), both = [result(reused.resize(30)), result(reused.resize(6).png())];
		const upright = await sharp(await sharp(photo).rotate().withMetadata().toBuffer()).metadata();
		const seen = [
			await result(sharp(photo).rotate().resize(20).webp()), ...(await Promise.all(both)), upright.orientation + '/' + upright.width,
			(await sharp(await sharp(photo).toBuffer()).metadata()).exif,
			...(await Promise.all([
				red().sharpen(), red().modulate({ hue: 9 }), red().tint('blue'), red().withExif({ IFD0: { Artist: 'a' } }), red().avif(),
				red().resize(9, 9, { position: 'attention' }), sharp({ text: { text: 'a' } }), sharp(Buffer.from('<svg></svg>')),
			].map(result))),
		];
		sharp.block({ operation: ['VipsForeignLoad'] });
		seen.push(await result(sharp(photo)));
		sharp.unblock({ operation: ['VipsForeignLoadJpeg'] });
		console.log([...seen, await result(sharp(photo))].join('|'));
	}
`

const seenWithSharp = "webp20x30|jpeg30x20|png6x4|1/40||no sharpen()|no modulate()|no tint()|no withExif()|" +
	"no writing AVIF or HEIF: call jpeg(), png() or webp()|" +
	"no the positions entropy and attention of resize(): use a side, a corner or the center|no the option text|" +
	"Input buffer contains unsupported image format: wasmatrix's sharp reads JPEG, PNG, WebP and GIF, but not SVG|" +
	"Input buffer contains unsupported image format|jpeg60x40"

func TestSharpWorksInEachVersionAndKindOfScript(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"0.33", "0.35"} {
		all := files{
			"required.js":  "const sharp = require('sharp');" + usesSharp + "main()",
			"imported.mjs": "import sharp from 'sharp';" + usesSharp + "await main()",
			"handler.mjs":  "import sharp from 'sharp';" + usesSharp + "export default { scheduled: main }",
		}
		o := withSharp(t, version, "required.js", all)
		check := func(kind, got string) {
			t.Helper()
			if strings.TrimSpace(got) != seenWithSharp {
				t.Errorf("%s, %s:\ngot  %s\nwant %s", version, kind, got, seenWithSharp)
			}
		}
		for _, entry := range []string{"required.js", "imported.mjs"} {
			o.Entry = filepath.Join(o.Dir, entry)
			check(entry, projectOutput(t, o, all))
			if notes := build(t, o).Notes; len(notes) > 0 {
				t.Errorf("%s, %s: the notes are %q", version, entry, notes)
			}
		}
		handler := jsbuild.Options{Entry: filepath.Join(o.Dir, "handler.mjs")}
		handler.Settings.Node = true
		check("a handler", output(t, build(t, handler)))
	}
}

//test:large
func TestLargeTestsOfSharp(t *testing.T) {
	checkouts := os.Getenv("PACKAGE_CHECKOUTS")
	if checkouts == "" {
		t.Skip("set PACKAGE_CHECKOUTS to a directory with a clone of sharp 0.35.6")
	}
	all := files{"suite.js": readFile(t, "testdata/sharp/suite.js")}
	o := withSharp(t, "0.35", "suite.js", all)
	must(t, os.CopyFS(filepath.Join(o.Dir, "node_modules/sharp/test"), os.DirFS(filepath.Join(checkouts, "sharp/test"))))
	outcomes, counts := outcomesIn(t, projectOutput(t, o, all)), map[string]int{}
	for _, outcome := range outcomes {
		counts[outcome]++
	}
	checkOutcomes(t, "testdata/sharp", outcomes, func(name string) string {
		if outcomes[name] == "refused" {
			return "refused"
		}
		return "passes"
	})
	if t.Logf("%d pass, and %d are refused", counts["passes"], counts["refused"]); counts["passes"] < 1350 {
		t.Error("too few tests pass")
	}
}
