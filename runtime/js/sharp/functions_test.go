package sharp

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"image"
	"image/gif"
	"image/jpeg"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kovidgoyal/imaging/prism/meta/icc"

	"github.com/wasmatrix/wasmatrix/runtime/js/native"
)

// alone is a guest that never has to wait. It sees how much memory is counted.
type alone struct {
	native.Guest

	shared *native.Shared
	most   int64
}

type aloneTurn struct{ *alone }

func (a *alone) Yield()                    {}
func (a *alone) SideTurn() native.SideTurn { return aloneTurn{a} }
func (aloneTurn) Charge(time.Duration)     {}
func (aloneTurn) Rest()                    {}

func (a aloneTurn) Yield(ctx context.Context) error {
	a.most = max(a.most, a.shared.Held.Load())
	return ctx.Err()
}

// call runs a function with the defaults of sharp, which the members of an object in JSON replace.
// Further contents are overlays with the same members. It also returns the most bytes that were
// counted.
func call(t testing.TB, function, members string, limit int, contents ...[]byte) (result any, counted int, err error) {
	t.Helper()
	const defaults = `{"topOffsetPre": -1, "topOffsetPost": -1, "ensureAlpha": -1, "colourspace": "srgb", "formatOut": "input",
		"kernel": "lanczos3", "fastShrinkOnLoad": true, "pngBitdepth": 8, "pngCompressionLevel": 6, "webpEffort": 4,
		"jpegOptimiseCoding": true, "timeoutSeconds": 600, %s}`
	guest := &alone{shared: new(native.Shared)}
	run := &native.Run{Guest: guest, MemoryLimit: limit, Process: &native.Process{Shared: guest.shared}}
	var list []any
	for _, content := range contents {
		list = append(list, content)
	}
	overlays := slices.Repeat([]any{"{" + members + "}"}, len(contents)-1)
	result, err = (&native.Call{Run: run, Args: []any{fmt.Sprintf(defaults, members), list, overlays}}).Invoke(Functions[function])
	if later, ok := result.(native.Later); ok {
		result, err = later(t.Context())
	}
	if left := guest.shared.Held.Load(); left != 0 {
		t.Errorf("%d bytes are still counted", left)
	}
	return result, int(guest.most), err
}

// convert returns the bytes of a pipeline's result.
func convert(t testing.TB, members string, contents ...[]byte) []byte {
	t.Helper()
	result, _, err := call(t, "sharpPipeline", members, 1<<30, contents...)
	if err != nil {
		t.Fatal(err)
	}
	return result.([]any)[0].([]byte)
}

// noise returns pixels that don't compress, and the option that describes them.
func noise(side, channels int) (pixels []byte, input string) {
	pixels = make([]byte, side*side*channels)
	_, _ = rand.NewChaCha8([32]byte{}).Read(pixels) // it never fails
	return pixels, fmt.Sprintf(`"input": {"rawWidth": %d, "rawHeight": %[1]d, "rawChannels": %d}`, side, channels)
}

// outputs has a way to write each kind of file.
var outputs = []string{
	`"formatOut": "jpeg"`, `"formatOut": "jpeg", "jpegProgressive": true, "jpegChromaSubsampling": "4:4:4", "jpegQuality": 100`,
	`"formatOut": "png"`, `"formatOut": "webp"`, `"formatOut": "webp", "webpLossless": true`,
}

const withMetadata = `"keepMetadata": 15, "withIccProfile": "srgb", "withMetadataOrientation": 6`

func smallGIF(t testing.TB) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := gif.Encode(&file, image.NewGray(image.Rect(0, 0, 9, 9)), nil); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func allocatedBy(work func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// The libraries allocate by themselves, so their memory is estimated. Garbage may double it.
func TestCodecsAllocateAboutWhatIsCounted(t *testing.T) {
	for _, channels := range []int{3, 4} {
		pixels, input := noise(600, channels)
		for _, output := range outputs {
			file := convert(t, input+","+output, pixels)
			for _, c := range []struct {
				members string
				content []byte
			}{{input + "," + output, pixels}, {`"formatOut": "raw"`, file}} {
				runtime.GC() // twice empties the pools of the libraries
				runtime.GC()
				var counted int
				var err error
				allocated := allocatedBy(func() { _, counted, err = call(t, "sharpPipeline", c.members, 1<<30, c.content) })
				if allocated -= len(c.content); err != nil || allocated > 2*counted {
					t.Errorf("%s, %s: %d bytes are counted, but %d allocated; %v", output, c.members, counted, allocated, err)
				}
			}
		}
	}
}

// The libraries reuse their buffers, also for other apps.
func TestEncodersShowNothingOfAnEarlierPicture(t *testing.T) {
	pixels, input := noise(37, 4)
	earlier, earlierInput := noise(64, 4)
	for _, output := range outputs {
		runtime.GC()
		runtime.GC()
		want := convert(t, input+","+output, pixels)
		convert(t, earlierInput+","+output, earlier)
		if !bytes.Equal(convert(t, input+","+output, pixels), want) {
			t.Errorf("%s: the file depends on the picture before it", output)
		}
	}
}

func TestSmallFileWithAHugePictureIsRefusedBeforeItIsDecoded(t *testing.T) {
	pixels, input := noise(9, 3)
	file := func(n int) []byte { return convert(t, input+","+outputs[n], pixels) }
	const side = 16000
	asJPEG, asPNG, asWebP, asGIF := file(0), file(2), file(3), smallGIF(t)
	binary.BigEndian.PutUint32(asJPEG[bytes.Index(asJPEG, []byte{0xff, baselineFrame})+5:], side<<16|side)
	binary.BigEndian.PutUint64(asPNG[16:], side<<32|side)
	binary.BigEndian.PutUint32(asPNG[29:], crc32.ChecksumIEEE(asPNG[12:29]))
	binary.LittleEndian.PutUint32(asWebP[26:], side<<16|side)
	binary.LittleEndian.PutUint32(asGIF[6:], side<<16|side)
	for _, bomb := range [][]byte{asJPEG, asPNG, asWebP, asGIF} {
		for input, want := range map[string]string{`{}`: "limit is 256 MiB", `{"limitInputPixels": 1e8}`: "exceeds pixel limit"} {
			var err error
			allocated := allocatedBy(func() {
				_, _, err = call(t, "sharpPipeline", `"formatOut": "png", "width": 9, "input": `+input, 256<<20, bomb)
			})
			if !strings.Contains(fmt.Sprint(err), want) || allocated > 1<<20 {
				t.Errorf("%.4q: got %v after %d bytes, want %s", bomb, err, allocated, want)
			}
		}
	}
}

func TestFilesThatWouldTakeLongAreRefused(t *testing.T) {
	t.Parallel()
	pixels, input := noise(9, 3)
	progressive, asPNG, asGIF := convert(t, input+","+outputs[1], pixels), convert(t, input+","+outputs[2], pixels), smallGIF(t)
	scan := progressive[bytes.LastIndex(progressive, []byte{0xff, startOfScan}) : len(progressive)-2]
	frame := asGIF[len(asGIF)-len(afterPalette(asGIF, gifStart, asGIF[10])) : len(asGIF)-1]
	for want, content := range map[string][]byte{
		"scans, but the limit is 100": slices.Insert(progressive, len(progressive)-2, bytes.Repeat(scan, mostScans)...),
		"have more than 2 MiB":        slices.Insert(asPNG, pngStart, chunksFor(attachments{icc: make([]byte, mostInflated+1)})...),
		"more than 100000 frames":     slices.Insert(asGIF, len(asGIF)-1, bytes.Repeat(frame, mostFrames)...),
	} {
		if _, _, err := call(t, "sharpMetadata", `"width": 0`, 1<<30, content); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestDamagedFilesAreRefused(t *testing.T) {
	t.Parallel()
	pixels, input := noise(9, 3)
	asJPEG, asPNG := convert(t, input+","+outputs[0], pixels), convert(t, input+","+outputs[2], pixels)
	frameOf := func(side byte) []byte { return webpChunk("ANMF", []byte{6: side - 1, 9: side - 1, 15: 0}) }
	for want, content := range map[string][]byte{
		"corrupt image data":          asJPEG[:len(asJPEG)-20],
		"doesn't begin with its size": slices.Insert(asPNG, pngSignature, chunksFor(attachments{density: 72})...),
		"is larger than the picture":  webpFile(0, image.Pt(9, 9), frameOf(10)),
		"more than 100000 frames":     webpFile(0, image.Pt(9, 9), bytes.Repeat(frameOf(9), mostFrames+1)),
	} {
		if _, _, err := call(t, "sharpPipeline", `"formatOut": "raw"`, 1<<30, content); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// A PNG of 4 KB with a long curve that isn't monotonic once held a core for 20 minutes.
func TestProfileWithALongCurveIsRefused(t *testing.T) {
	t.Parallel()
	pixels, input := noise(2, 3)
	for _, curve := range []string{"curv\x00\x00\x00\x00\x00\x00\x10\x01", "mft2" + strings.Repeat("\x00", 46) + "\x10\x01"} {
		profile := slices.Concat(icc.Srgb_xyz_profile_data, []byte(curve), make([]byte, 3*mostPoints))
		file := slices.Insert(convert(t, input+","+outputs[2], pixels), pngStart, chunksFor(attachments{icc: profile})...)
		if _, _, err := call(t, "sharpPipeline", outputs[2], 1<<30, file); !strings.Contains(fmt.Sprint(err), "4096 points") {
			t.Errorf("%.4s: got %v", curve, err)
		}
	}
}

func TestDecodersThatNeedMoreThanThePixelsCountThat(t *testing.T) {
	t.Parallel()
	counted := func(file []byte) int {
		_, bytes, err := call(t, "sharpPipeline", `"formatOut": "raw", "width": 8`, 1<<30, file)
		if err != nil {
			t.Fatal(err)
		}
		return bytes
	}
	pixels, input := noise(200, 3)
	planes := convert(t, input+","+outputs[0], pixels)
	const adobe = "\xff\xee\x00\x0eAdobe\x00\x00\x00\x00\x00\x00\x00" // the channels are RGB
	if more := counted(slices.Insert(bytes.Clone(planes), 2, []byte(adobe)...)) - counted(planes); more != 4*200*200 {
		t.Errorf("a JPEG with RGB counts %d bytes more", more)
	}
	if got := counted(convert(t, input+","+outputs[4], pixels)); got < 100<<20 {
		t.Errorf("a lossless WebP counts %d bytes, but one of its size may need 130 MiB for codes", got)
	}
}

// A photo's EXIF data says where it was taken.
func TestMetadataIsWrittenOnlyIfItIsAskedFor(t *testing.T) {
	t.Parallel()
	var plain bytes.Buffer
	if err := jpeg.Encode(&plain, image.NewGray(image.Rect(0, 0, 9, 9)), nil); err != nil {
		t.Fatal(err)
	}
	photo := plain.Bytes()
	for _, data := range []string{exifPrefix + plainEXIF + "my home", xmpPrefix + "my name"} {
		photo = slices.Insert(photo, 2, slices.Concat([]byte{0xff, app1, 0, byte(len(data) + 2)}, []byte(data))...)
	}
	for _, output := range outputs {
		for keep, want := range map[int][2]bool{0: {}, keepsEXIF: {true, false}, keepsXMP: {false, true}} {
			file := convert(t, fmt.Sprintf(`%s, "keepMetadata": %d`, output, keep), photo)
			if got := [2]bool{bytes.Contains(file, []byte("my home")), bytes.Contains(file, []byte("my name"))}; got != want {
				t.Errorf("%s, %d: EXIF and XMP are there: %v", output, keep, got)
			}
		}
	}
}

var steps = []string{
	`"formatOut": "raw", "width": 7, "height": 90, "canvas": "embed", "input": {"autoOrient": true}`,
	`"formatOut": "webp", "width": 3, "height": 2, "canvas": "crop", "position": 5, "blurSigma": 2, "minAmpl": 0.2, ` + withMetadata,
	`"formatOut": "png", "rotationAngle": 30, "angle": 90, "extendLeft": 4, "extendWith": "mirror", "greyscale": true`,
	`"formatOut": "jpeg", "topOffsetPre": 1, "widthPre": 5, "heightPre": 5, "width": 40, "kernel": "nearest", ` + withMetadata,
	`"formatOut": "raw", "blend": "xor", "tile": true, "hasOffset": true, "left": 2, "top": 1`,
}

// Files come from strangers, and a script can pass any options. Neither may cause a panic.
func FuzzPictures(f *testing.F) {
	pixels, input := noise(17, 4)
	f.Add(smallGIF(f), steps[0])
	f.Add(pixels, input+`, "formatOut": "png"`)
	for n, output := range outputs {
		f.Add(convert(f, input+","+output+","+withMetadata, pixels), steps[n])
	}
	f.Fuzz(func(t *testing.T, content []byte, members string) {
		if !json.Valid([]byte("{" + members + "}")) {
			members = steps[len(members)%len(steps)]
		}
		for function := range Functions {
			contents := slices.Repeat([][]byte{content}, 1+min(strings.Count(members, "blend"), 1))
			_, counted, _ := call(t, function, members+`, "timeoutSeconds": 1`, 8<<20, contents...) // any error is fine
			if counted > 8<<20 {
				t.Errorf("%s has taken %d bytes", function, counted)
			}
		}
	})
}

// A JPEG carries its profile uncompressed and without a checksum, but a whole file has too many
// other bytes for the fuzzer.
func FuzzProfiles(f *testing.F) {
	wider := bytes.Clone(icc.Srgb_xyz_profile_data)
	wider[bytes.Index(wider[200:], []byte("XYZ "))+200+10]++
	f.Add(wider)
	pixels, input := noise(2, 3)
	plain := convert(f, input+`, "formatOut": "png"`, pixels)
	f.Fuzz(func(t *testing.T, profile []byte) {
		file := slices.Insert(bytes.Clone(plain), pngStart, chunksFor(attachments{icc: profile})...)
		if got := convert(t, `"formatOut": "raw"`, file); len(got) != len(pixels) {
			t.Errorf("got %d bytes", len(got))
		}
	})
}
